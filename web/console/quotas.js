// Client quotas.
import { check, kafka, propagated, task } from "./api.js";
import { onCluster } from "./permissions.js";
import { button, card, choice, count, deleteButton, dialog, field, form, h, heading, pollTable, refresh, saveUnlessWarned, size, tableView, ungrouped,
  unless } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Column, Page} from "./ui.js" */
/** @typedef {{entityType: string, entityName: string | null}[]} Entity A null name is the default. */
/** @typedef {{entity: Entity, key: string, value: number}} Quota */

const TYPES = Object.entries({ user: "User", "client-id": "Client id", ip: "IP address" });
const KEYS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"];
const [MATCH_NAME, MATCH_DEFAULT] = [0, 1];

/** @param {Entity} entity Empty for all. @returns {Promise<Quota[]>} */
async function findQuotas(entity) {
  const components = entity.map(({ entityType, entityName }) => ({ entityType, matchType: entityName === null ? MATCH_DEFAULT : MATCH_NAME, match: entityName }));
  /** @type {Message[]} */
  const entries = (await kafka("DescribeClientQuotas", { components, strict: entity.length > 0 })).entries ?? [];
  return entries.flatMap((entry) => entry.values.map((/** @type {Message} */ value) => ({ entity: entry.entity, ...value })));
}

/** @param {Entity} entity @param {string} key @param {number} [value] Omitted to remove the quota. */
async function alter(entity, key, value) {
  check((await kafka("AlterClientQuotas", { entries: [{ entity, ops: [{ key, value: value ?? 0, remove: value === undefined }] }] })).entries[0]);
  await propagated(async () => (await findQuotas(entity)).find((quota) => quota.key === key)?.value === value);
  refresh();
}

/** @param {Entity} entity @param {string} key @param {string} typed @param {boolean} isNew The names were typed too. */
async function set(entity, key, typed, isNew) {
  const { result: value, errors } = await task("read-quota", { entity: isNew ? entity : [], value: ungrouped(typed).trim() });
  return saveUnlessWarned("Check the name", errors, () => alter(entity, key, value));
}

/** @param {Entity} entity */
const describe = (entity) => entity.map(({ entityType, entityName }) => (entityName === null ? `the default ${entityType}` : `${entityType} "${entityName}"`)).join(" with ");
/** @param {number} [value] */
const valueField = (value) => field("Value, per broker", "value", { required: true, inputMode: "decimal", value: String(value ?? "") });

function addDialog() {
  dialog("Set quota", h("p", "muted", "Name a user, a client id or both. An IP address stands alone, and has only connection_creation_rate."), form([
    ...TYPES.map(([type, label]) => h("div", "pair", field(label, type), field("Default for all", `default-${type}`, { type: "checkbox" }))),
    choice("Quota", "key", KEYS), valueField(),
  ], "Save", (values) => {
    const entity = TYPES.filter(([type]) => values[type] || values[`default-${type}`]).map(([entityType, label]) => {
      if (values[entityType] && values[`default-${entityType}`]) throw new Error(`${label}: enter a name or choose the default, not both.`);
      return { entityType, entityName: values[entityType] || null };
    });
    if (!entity.length) throw new Error("Enter a user, a client id or an IP address, or choose a default.");
    return set(entity, values.key, values.value, true);
  }));
}

/** @param {Quota} quota @param {string} refused */
const actions = ({ entity, key, value }, refused) => h("span", "", unless(refused, button("Edit", () =>
  dialog(key, h("p", "muted", `For ${describe(entity)}.`), form([valueField(value)], "Save", (values) => set(entity, key, values.value, false))))),
" ", unless(refused, deleteButton("quota", `${key} of ${describe(entity)} will be removed.`, "delete", () => alter(entity, key))));

/** @param {[string, string]} type @returns {Column<Quota>} */
function entityColumn([type, label]) {
  /** @param {Quota} quota */
  const name = (quota) => quota.entity.find((part) => part.entityType === type)?.entityName;
  return [label, (q) => (name(q) === null ? "default" : name(q) ?? ""), (q) => (name(q) === null ? h("i", "muted", "default") : name(q) ?? "–")];
}

/** @param {Page} page */
export async function quotas(page) {
  const refused = await onCluster("AlterConfigs");
  heading(page, "Quotas", unless(refused, button("Set quota", addDialog, "primary")));
  return pollTable(page.root.appendChild(card("")), tableView(/** @type {Quota[]} */ ([]), [
    ...TYPES.map(entityColumn), ["Quota", (q) => q.key],
    ["Value", (q) => q.value, (q) => (q.key.endsWith("_byte_rate") ? `${count(q.value)} (${size(q.value)}/s)` : String(q.value))],
    ["", () => "", (q) => actions(q, refused)],
  ], "There are no quotas yet.", page), () => findQuotas([]));
}
