// Settings, transactions and ACLs.
import { brokerIds, check, gather, kafka, propagated } from "./api.js";
import { button, card, choice, deleteButton, dialog, field, form, h, heading, pill, refresh, section, table, time } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Page} from "./ui.js" */

// Indexed by the protocol's codes.
const SOURCES = ["Unknown", "Topic", "Broker", "Cluster", "File", "Default"];
const RESOURCES = ["Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"];
const PATTERNS = ["Unknown", "Any", "Match", "Literal", "Prefixed"];
const PERMISSIONS = ["Unknown", "Any", "Deny", "Allow"];
const OPERATIONS = ["Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
  "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"];
const ANY_ACL = { resourceType: 1, resourceName: null, patternType: 1, principal: null, host: null, operation: 1, permissionType: 1 };

/** @param {Page} page @param {"Topic" | "Broker"} kind @param {string} resourceName */
export function configs(page, kind, resourceName) {
  const resource = { resourceType: kind === "Topic" ? 2 : 4, resourceName };
  const broker = kind === "Broker" ? Number(resourceName) : undefined;
  /** @param {string[] | null} configurationKeys @returns {Promise<Message[]>} */
  const describe = async (configurationKeys) =>
    check((await kafka("DescribeConfigs", { resources: [{ ...resource, configurationKeys }], includeDocumentation: true }, broker)).results[0]).configs;
  /** @param {Message} config */
  const edit = (config) => dialog(config.name, h("p", "muted", config.documentation ?? ""), form([
    field("Value", "value", { value: config.value ?? "", type: config.isSensitive ? "password" : "text" }),
    field("Remove the override instead", "unset", { type: "checkbox" }),
  ], "Save", async ({ value, unset }) => {
    const change = { name: config.name, configOperation: unset ? 1 : 0, value: unset ? null : value };
    check((await kafka("IncrementalAlterConfigs", { resources: [{ ...resource, configs: [change] }] }, broker)).responses[0]);
    await propagated(async () => JSON.stringify(await describe([config.name])) !== JSON.stringify([config]));
    refresh();
  }));
  /** @param {Message} config */
  const source = (config) => SOURCES[config.configSource] ?? "Other";
  return section(page, "Settings", async () => table(await describe(null), [
    ["Name", (c) => c.name, (c) => h("span", { title: c.documentation ?? "" }, c.name)], ["Value", (c) => (c.isSensitive ? "(hidden)" : c.value ?? "–")],
    ["Source", source, (c) => (source(c) === "Default" ? h("span", "muted", "Default") : pill(source(c), "warn"))],
    ["", () => NaN, (c) => (c.readOnly ? "" : button("Edit", () => edit(c)))],
  ], "No settings.", page));
}

/** @param {number} coordinator @returns {Promise<Message[]>} */
async function listTransactions(coordinator) {
  /** @type {Message[]} */
  const listed = (await kafka("ListTransactions", {}, coordinator)).transactionStates;
  const transactionalIds = listed.filter((t) => /^(Ongoing|Prepare)/.test(t.transactionState)).map((t) => t.transactionalId);
  /** @type {Message[]} */
  const open = transactionalIds.length ? (await kafka("DescribeTransactions", { transactionalIds }, coordinator)).transactionStates : [];
  const details = new Map(open.filter((t) => !t.errorCode).map((t) => [t.transactionalId, t]));
  return listed.map((t) => ({ coordinator, topics: [], transactionStartTimeMs: -1, ...t, ...details.get(t.transactionalId) }));
}

/** @param {Page} page */
export async function transactions(page) {
  heading(page, "Transactions");
  page.root.append(card("", table(await gather((await brokerIds()).map(listTransactions)), [
    ["Transactional id", (t) => t.transactionalId], ["State", (t) => t.transactionState, (t) => pill(t.transactionState, t.topics.length ? "warn" : "")],
    ["Producer id", (t) => String(t.producerId)], ["Coordinator", (t) => String(t.coordinator)],
    ["Partitions", (t) => t.topics.map((/** @type {Message} */ entry) => `${entry.topic}: ${entry.partitions.join(", ")}`).join("; ")],
    ["Open since", (t) => t.transactionStartTimeMs, (t) => time(t.transactionStartTimeMs)], ["Timeout (ms)", (t) => t.transactionTimeoutMs ?? NaN],
  ], "There are no transactional ids that you may describe.", page)));
}

/** @param {Message} acl */
const filterOf = (acl) => ({ resourceTypeFilter: acl.resourceType, resourceNameFilter: acl.resourceName, patternTypeFilter: acl.patternType,
  principalFilter: acl.principal, hostFilter: acl.host, operation: acl.operation, permissionType: acl.permissionType });

/** @param {Message} like @returns {Promise<Message[]>} */
const findAcls = async (like) => (await kafka("DescribeAcls", filterOf(like))).resources
  .flatMap((/** @type {Message} */ resource) => resource.acls.map((/** @type {Message} */ acl) => ({ ...resource, ...acl })));

function addDialog() {
  dialog("Add ACL", form([
    field("Principal", "principal", { required: true, placeholder: "User:alice" }), choice("Permission", "permission", PERMISSIONS.slice(2), "Allow"),
    choice("Operation", "operation", OPERATIONS.slice(2), "Read"), choice("Resource type", "type", RESOURCES.slice(2)),
    field("Resource name", "resource", { required: true, placeholder: "orders, * or kafka-cluster" }), choice("Pattern", "pattern", PATTERNS.slice(3)),
    field("Host", "host", { required: true, value: "*" }),
  ], "Add", async (values) => {
    const patternType = PATTERNS.indexOf(values.pattern);
    const acl = { resourceType: RESOURCES.indexOf(values.type), resourceName: values.resource, principal: values.principal, host: values.host,
      operation: OPERATIONS.indexOf(values.operation), permissionType: PERMISSIONS.indexOf(values.permission) };
    check((await kafka("CreateAcls", { creations: [{ ...acl, resourcePatternType: patternType }] })).results[0]);
    await propagated(async () => (await findAcls({ ...acl, patternType })).length > 0);
    refresh();
  }));
}

/** @param {Message} acl */
const deleteAcl = (acl) => deleteButton("ACL",
  `${PERMISSIONS[acl.permissionType]} ${OPERATIONS[acl.operation]} for ${acl.principal} on ${RESOURCES[acl.resourceType]} ${acl.resourceName}.`, "delete", async () => {
    check((await kafka("DeleteAcls", { filters: [filterOf(acl)] })).filterResults[0]).matchingAcls.forEach(check);
    await propagated(async () => (await findAcls(acl)).length === 0);
    refresh();
  });

/** @param {Page} page */
export function acls(page) {
  heading(page, "ACLs", button("Add ACL", addDialog, "primary"));
  return section(page, "", async () => table(await findAcls(ANY_ACL), [
    ["Principal", (a) => a.principal],
    ["Permission", (a) => PERMISSIONS[a.permissionType], (a) => (PERMISSIONS[a.permissionType] === "Allow" ? pill("Allow", "good") : pill("Deny", "bad"))],
    ["Operation", (a) => OPERATIONS[a.operation]], ["Resource type", (a) => RESOURCES[a.resourceType]], ["Name", (a) => a.resourceName],
    ["Pattern", (a) => PATTERNS[a.patternType]], ["Host", (a) => a.host], ["", () => NaN, deleteAcl],
  ], "There are no ACLs yet.", page));
}
