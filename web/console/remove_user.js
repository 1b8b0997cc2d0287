// Removes a user with its credentials, delegation tokens, ACLs and quotas, after a preview.
import { propagated, task } from "./api.js";
import { button, confirmation, dialog, field, form, h, notice, pill, refresh, table } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Child} from "./ui.js" */
/** @typedef {{kind: string, text: string, kept: boolean}} Row */

/** @param {Message} acl */
const aclText = ({ permission, operation, principal, resourceType, resourceName, patternType, host }) =>
  `${permission} ${operation} for ${principal} on ${resourceType} ${resourceName}${patternType === "PREFIXED" ? " (prefixed)" : ""}${host === "*" ? "" : ` from ${host}`}`;

/** @param {Message} quota */
function quotaText({ entity, quotas }) {
  const values = Object.entries(quotas).map(([name, value]) => `${name}=${value}`).join(" ");
  const client = entity["client-id"];
  if (client === undefined) return values;
  return `${values} with ${client === null ? "any client id" : `the client id ${client}`}`;
}

/** @param {Message} plan @returns {Row[]} */
function rowsOf(plan) {
  /** @param {string} kind @param {Message[]} items @param {(item: Message) => string} text */
  const rows = (kind, items, text) => items.map((item) => ({ kind, text: text(item), kept: item.done === "kept" }));
  return [...rows("Credential", plan.credentials, (item) => item.mechanism), ...rows("Delegation token", plan.tokens, (item) => item.tokenId),
    ...rows("ACL", plan.acls, aclText), ...rows("Quota", plan.quotas, quotaText)];
}

/** Replaces the content of `element` with the preview and its confirmation. @param {HTMLElement} element @param {string} user */
async function preview(element, user, force = false) {
  /** @type {Child[]} */
  const parts = [];
  try {
    const { result: { plan, digest }, errors } = await task("remove-user", { user, force });
    const rows = rowsOf(plan);
    parts.push(table(rows, [["Kind", (row) => row.kind], ["What", (row) => row.text],
      ["Change", (row) => String(row.kept), (row) => (row.kept ? pill("Keep", "warn") : pill("Remove", "bad"))]], ""),
    ...errors.split("\n").filter(Boolean).map((line) => notice(`Warning: ${line}.`, "warn")));
    if (rows.some((row) => row.kept)) parts.push(h("div", "toolbar", button("Include the kept ACLs", () => preview(element, user, true))));
    if (rows.some((row) => !row.kept)) {
      parts.push(confirmation("remove", "Remove", async () => {
        await task("remove-user", { user, force, digest, execute: true });
        await propagated(async () => !(await task("users")).result.some((/** @type {Message} */ entry) => entry.user === user));
        refresh();
      }));
    }
  } catch (error) {
    parts.push(notice(error));
  }
  element.replaceChildren(...parts);
}

/** @param {string} [user] If omitted, the dialog asks for the name. That is for users without a SCRAM credential, which no page lists. */
export function removeUserDialog(user) {
  let element = h("div", "preview");
  if (user !== undefined) {
    dialog("Remove user", h("p", "", "This removes ", h("strong", "", user), ", and closes the connections that logged in with its password."), element);
    return preview(element, user);
  }
  // A late preview for an earlier name fills an element that is no longer shown.
  const withdraw = () => {
    const next = h("div", "preview");
    element.replaceWith(next);
    return (element = next);
  };
  const name = form([field("User", "user", { required: true, autocomplete: "off", autocapitalize: "none" })], "Preview", (values) => preview(withdraw(), values.user));
  name.oninput = withdraw;
  return dialog("Remove user", h("p", "muted", "This also removes the ACLs and quotas of a user who logs in without SCRAM."), name, element);
}
