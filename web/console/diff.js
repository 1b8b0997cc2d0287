// The differences between two texts, by line.

/** @typedef {{mark: " " | "-" | "+", text: string}} Line */

const CELLS_MAX = 16e6;

/** @param {Line["mark"]} mark @param {string[]} texts @returns {Line[]} */
export const marked = (mark, texts) => texts.map((text) => ({ mark, text }));

/** Keeps a longest common subsequence. @param {string[]} a @param {string[]} b @returns {Line[]} */
function align(a, b) {
  const width = b.length + 1;
  const common = new Uint16Array((a.length + 1) * width); // Of a from i and b from j; at most the root of CELLS_MAX.
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1, at = i * width + j; j >= 0; j--, at--) {
      common[at] = a[i] === b[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  /** @type {Line[]} */
  const lines = [];
  let [i, j] = [0, 0];
  while (i < a.length && j < b.length) {
    if (a[i] === b[j]) {
      lines.push({ mark: " ", text: a[i++] });
      j++;
    } else if (common[(i + 1) * width + j] >= common[i * width + j + 1]) {
      lines.push({ mark: "-", text: a[i++] });
    } else {
      lines.push({ mark: "+", text: b[j++] });
    }
  }
  return [...lines, ...marked("-", a.slice(i)), ...marked("+", b.slice(j))];
}

/** If `coarse`, the changed part was too long to align, and is removed and added as a whole. @param {string[]} a @param {string[]} b */
export function diff(a, b) {
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shorter && a[head] === b[head]) head++;
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const [removed, added] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const coarse = removed.length * added.length > CELLS_MAX;
  const middle = coarse ? [...marked("-", removed), ...marked("+", added)] : align(removed, added);
  return { coarse, lines: [...marked(" ", a.slice(0, head)), ...middle, ...marked(" ", a.slice(a.length - tail))] };
}
