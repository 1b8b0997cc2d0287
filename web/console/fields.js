// Keys, values and headers: how they are shown.
import { bytesOf } from "./api.js";
import { button, card, h, hex, notice, size } from "./ui.js";
/**
 * `data` is base64, and may be truncated. `decoded` is JSON text, and `readable` the same with dates as text; `error` says why there is none.
 * @typedef {{size: number, data: string, decoded?: string, format?: string, schemaId?: number, schemaName?: string, schema?: string,
 *   schemaGuid?: string, readable?: string, error?: string, warning?: string} | null} Field
 */
/** @typedef {{key: Field, value: Field}} Pair */
/** @typedef {Pair & {partition: number, offset: number, time: number, headerCount: number, headers: Pair[], transaction?: string, hash?: number}} Item */

/** @type {Record<string, string>} */
export const FORMATS = { avro: "Avro", protobuf: "Protobuf", json: "JSON Schema", internal: "Internal" };
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** @param {Field} content */
export const textOf = (content) => (content ? decoder.decode(bytesOf(content.data)) : "");
/** Roughly the memory that a record takes. @param {Item} item */
export const weightOf = (item) => [item, ...item.headers].flatMap((pair) => [pair.key, pair.value])
  .reduce((bytes, content) => bytes + (content?.data.length ?? 0) + (content?.decoded?.length ?? 0) + (content?.readable?.length ?? 0), 0);
/** It has a schema id, or is of an internal topic. @param {Field} content */
const isUndecoded = (content) => content?.decoded === undefined && (content?.error ?? content?.schemaId ?? content?.schemaGuid) !== undefined;
/** @param {Field} content */
export const beginning = (content) => (content?.readable ?? content?.decoded)?.slice(0, 300) ?? textOf(content && { ...content, data: content.data.slice(0, 400) });

/** Whether its beginning has control characters, or is not UTF-8. @param {NonNullable<Field>} content */
function isBinary({ data, size }) {
  const bytes = bytesOf(data.slice(0, 400));
  try {
    // The last character of a beginning may be incomplete.
    return /[^\P{Cc}\t\r\n]/u.test(new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: bytes.length < size }));
  } catch {
    return true;
  }
}

/** Such as "Avro shop.Order, schema 7". @param {NonNullable<Field>} content */
const schemaOf = ({ format = "", schemaName, schemaId, schemaGuid }) =>
  [[FORMATS[format] ?? format, schemaName].filter(Boolean).join(" "), (schemaId ?? schemaGuid) && `schema ${schemaId ?? schemaGuid}`].filter(Boolean).join(", ");
/** @param {NonNullable<Field>} content */
const showsHex = (content) => isUndecoded(content) || (content.decoded === undefined && isBinary(content));

/** @param {Field} content */
export function preview(content) {
  if (!content) return h("i", "muted", "null");
  const bytes = bytesOf(content.data.slice(0, 64));
  const code = h("code", "", showsHex(content) ? [...[...bytes].map(hex), ...(bytes.length < content.size ? ["…"] : [])].join(" ") : beginning(content));
  const note = [schemaOf(content), content.error && `not decoded: ${content.error}`, content.warning].filter(Boolean).join("; ");
  return note ? h("span", "", code, h("small", { className: "muted note", title: note }, note)) : code;
}

/** @param {string} text */
export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Indents the tokens as they are, since parsing would round long numbers. @param {string} text @returns {string | null} */
export function indentJson(text) {
  if (!isJson(text)) return null;
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, 40))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (["{", "[", ","].includes(token)) return token + newline();
    if (["}", "]"].includes(token)) return newline() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/** @param {Uint8Array} bytes */
const hexDump = (bytes) => Array.from({ length: Math.ceil(bytes.length / 16) }, (_, row) => {
  const line = [...bytes.subarray(row * 16, row * 16 + 16)];
  return `${hex(row * 16).padStart(6, "0")}  ${line.map(hex).join(" ").padEnd(47)}  ${String.fromCharCode(...line).replace(/[^ -~]/g, ".")}`;
}).join("\n");

/** @param {string} title @param {Field} content */
export function viewer(title, content) {
  if (!content) return card(`${title}: null`);
  const [bytes, text, output] = [bytesOf(content.data), textOf(content), h("pre", { tabIndex: 0 })];
  const { schema, error, warning, readable } = content;
  const json = indentJson(content.decoded ?? text);
  /** @type {Record<string, () => string>} */
  const formats = { ...(readable && { Readable: () => indentJson(readable) ?? readable }),
    JSON: () => json ?? "This is not valid JSON.", Text: () => text, Hex: () => hexDump(bytes) };
  if (schema !== undefined) formats.Schema = () => indentJson(schema) ?? schema;
  const buttons = Object.entries(formats).map(([name, format]) => button(name, () => {
    output.textContent = format();
    for (const other of buttons) other.ariaPressed = String(other.textContent === name);
  }));
  buttons[json && !error ? 0 : 1 + Number(showsHex(content))].click();
  const extent = bytes.length < content.size ? `first ${size(bytes.length)} of ${size(content.size)}` : size(content.size);
  return card(title, h("div", "toolbar", ...buttons, h("span", "muted", extent), h("span", "muted", schemaOf(content))),
    error ? notice(`Not decoded: ${error}`, "warn") : "", warning ? notice(warning, "warn") : "", output);
}
