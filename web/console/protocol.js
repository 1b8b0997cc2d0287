// Pasted bytes as a byte grid and an object tree.
import { bytesOf, call } from "./api.js";
import { area, card, field, form, h, heading, hex, notice } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Page} from "./ui.js" */

const EXAMPLE = "00000022 000c 0004 00000007 0003 617070 00 0862696c6c696e67 00000005 06 6170702d31 00 00";

/** Pointing at a byte or a field highlights both. @param {Message} decoded */
function show(decoded) {
  const grid = h("div", "octets");
  const body = h("tbody");
  const cells = [...bytesOf(decoded.bytes)].map((byte, offset) => grid.appendChild(h("span", { title: `Offset ${offset}` }, hex(byte))));
  /** @type {HTMLElement[]} */
  let selected = [];
  for (const node of decoded.nodes) {
    const name = h("td", "", h("span", `p${node.part} field`, node.name));
    const row = body.appendChild(h("tr", { tabIndex: 0, title: node.about }, name, h("td", "muted", node.type), h("td", "", node.value)));
    const own = cells.slice(node.offset, node.offset + node.length);
    const select = () => {
      for (const element of selected) element.classList.remove("selected");
      selected = [row, ...own];
      for (const element of selected) element.classList.add("selected");
    };
    name.style.paddingLeft = `${node.depth}rem`;
    row.onmouseenter = row.onfocus = select;
    for (const cell of own) Object.assign(cell, { className: `p${node.part}`, onmouseenter: select });
  }
  return [...decoded.problems.map((/** @type {Message} */ problem) => notice(`At byte ${problem.offset} ${problem.path}: ${problem.text}`)),
    h("div", "columns", card("Bytes", grid), card("Object tree", h("div", "overflow", h("table", "rows", body))))];
}

/** @param {Page} page */
export async function protocol(page) {
  const output = h("div");
  /** @param {Record<string, string>} values */
  const decode = async ({ text, api = "", version }) => {
    const message = api.trim() && api.trim().replace(/(Response)?$/, "Response");
    output.replaceChildren();
    output.append(...show(await call("decode", { text, message, version: Number(version || -1) })));
  };
  heading(page, "Protocol", h("a", { href: "console/protocol/index.html" }, "Reference of all APIs, records and errors →"));
  page.root.append(h("div", "card inline", form([
    area("One frame with its size prefix: hex, base64, a dump of xxd or Wireshark, or a byte literal", "text", EXAMPLE),
    field("API, if it is a response", "api", { placeholder: "Metadata" }), field("Version of the response", "version", { type: "number", min: "0" }),
  ], "Decode", decode)), output);
  await decode({ text: EXAMPLE });
}
