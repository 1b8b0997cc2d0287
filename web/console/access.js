// ACLs, users, and who may use a topic.
import { check, isDenied, kafka, propagated, task } from "./api.js";
import { onCluster } from "./permissions.js";
import { update } from "./problems.js";
import { removeUserDialog } from "./remove_user.js";
import { button, card, choice, confirmation, dialog, field, form, h, heading, notice, pill, pollTable, previewDialog, refresh,
  saveUnlessWarned, section, table, tableView, tiles, unless, warnings } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Refusal} from "./permissions.js" */
/** @import {Child, Page} from "./ui.js" */
/** @typedef {{operation: string, type: string, name: string, pattern: string}} Entry */
/** @typedef {{principal: string, permission: string, host: string, acls: Entry[]}} Addition */

// Indexed by the protocol's codes.
const RESOURCES = ["Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"];
const PATTERNS = ["Unknown", "Any", "Match", "Literal", "Prefixed"];
const PERMISSIONS = ["Unknown", "Any", "Deny", "Allow"];
const OPERATIONS = ["Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
  "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"];
const ANY_ACL = { resourceType: 1, resourceName: null, patternType: 1, principal: null, host: null, operation: 1, permissionType: 1 };
/** @type {Record<string, string>} */
const TONES = { allowed: "good", denied: "bad" };

/** In quotes if a space at the start or end of a name would not show. @param {string} name */
const visibleName = (name) => (/(^|:)[\s\u200b]|[\s\u200b]$/.test(name) ? h("span", "", `"${name}" `, pill("has a space", "warn")) : name);

/** @param {Message} acl */
const filterOf = (acl) => ({ resourceTypeFilter: acl.resourceType, resourceNameFilter: acl.resourceName, patternTypeFilter: acl.patternType,
  principalFilter: acl.principal, hostFilter: acl.host, operation: acl.operation, permissionType: acl.permissionType });

/** @param {Message} like @returns {Promise<Message[]>} */
const findAcls = async (like) => (await kafka("DescribeAcls", filterOf(like))).resources
  .flatMap((/** @type {Message} */ resource) => resource.acls.map((/** @type {Message} */ acl) => ({ ...resource, ...acl })));

/** The preview of new ACLs, with the warnings of `dohle acl add`. @param {Addition} addition @param {string} action @returns {Promise<Child[]>} */
async function previewAcls(addition, action) {
  const { principal, permission, host, acls: entries } = addition;
  const { errors } = await task("add-acls", addition);
  return [table(entries, [["Principal", () => principal, () => visibleName(principal)], ["Permission", () => permission], ["Operation", (a) => a.operation],
    ["Resource type", (a) => a.type], ["Name", (a) => a.name, (a) => visibleName(a.name)], ["Pattern", (a) => a.pattern]], ""),
  ...warnings(errors), confirmation("", action, async () => {
    await task("add-acls", { ...addition, execute: true });
    const last = entries[entries.length - 1];
    await propagated(async () => (await findAcls({ principal, host, resourceName: last.name, resourceType: RESOURCES.indexOf(last.type),
      patternType: PATTERNS.indexOf(last.pattern), operation: OPERATIONS.indexOf(last.operation), permissionType: PERMISSIONS.indexOf(permission) })).length > 0);
    refresh();
  })];
}

const principalField = () => field("Principal", "principal", { required: true, placeholder: "User:NAME or Group:NAME", autocapitalize: "none" });

function addDialog() {
  previewDialog("Add ACL", [principalField(),
    h("div", "halves", choice("Permission", "permission", PERMISSIONS.slice(2), "Allow"), choice("Operation", "operation", OPERATIONS.slice(2), "Read")),
    h("div", "halves", choice("Resource type", "type", RESOURCES.slice(2)),
      field("Resource name", "resource", { required: true, placeholder: "orders, * or kafka-cluster" })),
    h("div", "halves", choice("Pattern", "pattern", PATTERNS.slice(3)), field("Host", "host", { required: true, value: "*" })),
  ], ({ principal, permission, host, operation, type, resource, pattern }) =>
    previewAcls({ principal, permission, host, acls: [{ operation, type, name: resource, pattern }] }, "Add"));
}

/** The ACLs that docs/security/users.md gives to a producer or a consumer. */
function grantDialog(topic = "") {
  /** @param {string} label @param {string} name @param {Partial<HTMLInputElement>} properties */
  const resource = (label, name, properties) => h("div", "halves", field(label, name, properties), choice("Pattern", `${name}Pattern`, PATTERNS.slice(3)));
  const role = choice("Role", "role", ["Producer", "Consumer"]);
  const [ofProducer, ofConsumer] = [resource("Transactional id", "transactional", { placeholder: "Only for transactions" }), resource("Consumer group", "group", {})];
  ofConsumer.hidden = true;
  role.onchange = () => {
    ofProducer.hidden = role.querySelector("select")?.value === "Consumer";
    ofConsumer.hidden = !ofProducer.hidden;
  };
  previewDialog("Grant access", [h("div", "halves", principalField(), role), resource("Topic", "topic", { required: true, value: topic }), ofProducer, ofConsumer], (values) => {
    const consumes = values.role === "Consumer";
    if (consumes && !values.group) throw new Error("Enter the consumer's group.id.");
    const entries = [["Topic", "topic"], consumes ? ["Group", "group"] : ["TransactionalId", "transactional"]].filter(([, name]) => values[name])
      .map(([type, name]) => ({ operation: consumes ? "Read" : "Write", type, name: values[name], pattern: values[`${name}Pattern`] }));
    return previewAcls({ principal: values.principal, permission: "Allow", host: "*", acls: entries }, "Grant");
  });
}

/** @param {Message} acl */
async function deleteDialog(acl) {
  const { principal, host, resourceName: name } = acl;
  const [permission, operation, type, pattern] = [PERMISSIONS[acl.permissionType], OPERATIONS[acl.operation], RESOURCES[acl.resourceType], PATTERNS[acl.patternType]];
  const checks = h("div", { ariaBusy: "true" });
  dialog("Delete ACL", h("p", "", `${permission} ${operation} for "${principal}" on ${pattern === "Prefixed" ? `every ${type} that begins with` : type} "${name}", `
    + `from ${host === "*" ? "any host" : host}.`), checks);
  const errors = await task("acl-loss", { principal, host, permission, acl: { operation, type, name, pattern } })
    .then((checked) => checked.errors, (error) => `the effects could not be checked: ${error.message}`);
  checks.replaceWith(...warnings(errors), confirmation("delete", "Delete", async () => {
    check((await kafka("DeleteAcls", { filters: [filterOf(acl)] })).filterResults[0]).matchingAcls.forEach(check);
    await propagated(async () => (await findAcls(acl)).length === 0);
    refresh();
  }));
}

/** @param {string} refused @param {string} emptyText @param {Page} [page] */
const aclTable = (refused, emptyText, page) => tableView(/** @type {Message[]} */ ([]), [
  ["Principal", (a) => a.principal, (a) => visibleName(a.principal)],
  ["Permission", (a) => PERMISSIONS[a.permissionType], (a) => (PERMISSIONS[a.permissionType] === "Allow" ? pill("Allow", "good") : pill("Deny", "bad"))],
  ["Operation", (a) => OPERATIONS[a.operation]], ["Resource type", (a) => RESOURCES[a.resourceType]], ["Name", (a) => a.resourceName, (a) => visibleName(a.resourceName)],
  ["Pattern", (a) => PATTERNS[a.patternType]], ["Host", (a) => a.host], ["", () => NaN, (a) => unless(refused, button("Delete ACL", () => deleteDialog(a), "danger"))],
], emptyText, page);

/** @param {Page} page */
export async function acls(page) {
  const refused = await onCluster("Alter");
  heading(page, "ACLs", unless(refused, button("Grant access", () => grantDialog(), "primary")), unless(refused, button("Add ACL", addDialog)));
  return pollTable(page.root.appendChild(card("")), aclTable(refused, "There are no ACLs yet.", page), () => findAcls(ANY_ACL));
}

/** @param {Page} page @param {string} topic @param {Refusal} own The user's permissions on the topic. */
export async function topicAccess(page, topic, own) {
  page.root.append(tiles({ "You may read": own("Read") ? "No" : "Yes", "You may write": own("Write") ? "No" : "Yes" }));
  const [refused, grant, remarks] = [await onCluster("Alter"), h("div", { className: "toolbar", hidden: true }), h("div")];
  grant.append(unless(refused, button("Grant access", () => grantDialog(topic), "primary")), h("span", "muted", refused));
  await pollTable(page.root.appendChild(card("Who may read and write", grant, remarks)), tableView(/** @type {Message[]} */ ([]), [
    ["Principal", (row) => row.principal, (row) => visibleName(row.principal)], ["Host", (row) => row.host],
    ["Read", (row) => row.read, (row) => pill(row.read, TONES[row.read])], ["Write", (row) => row.write, (row) => pill(row.write, TONES[row.write])],
    ["Note", (row) => row.note],
  ], "", page), async () => {
    /** @type {{access: Message[], notes: string[], enforced: boolean}} */
    const { access, notes, enforced } = (await task("topic-access", { topic }).catch((error) => Promise.reject(isDenied(error)
      ? new Error("Not authorized. To see who else may use this topic, you need the Describe permission on the cluster.") : error))).result;
    grant.hidden = !enforced;
    update(remarks, ...notes.map((note) => notice(note, "warn")));
    return access;
  });
  const like = { ...ANY_ACL, resourceType: RESOURCES.indexOf("Topic"), resourceName: topic, patternType: PATTERNS.indexOf("Match") };
  if (!grant.hidden) await pollTable(page.root.appendChild(card("ACLs")), aclTable(refused, "No ACL covers this topic."), () => findAcls(like));
}

/** @returns {Promise<Message[]>} */
const listUsers = async () => (await task("users")).result;

/** @param {string} [user] A new one if omitted. */
function passwordDialog(user) {
  const secret = { required: true, type: "password", autocomplete: /** @type {const} */ ("new-password") };
  dialog(user ? "Set password" : "Add user", h("p", "muted", user
    ? "Open connections stay open. New logins need the new password, and the user's console sessions end."
    : "The user can log in with SCRAM. Grant its permissions on the ACLs page."), form([
    field("User", "user", { required: true, value: user ?? "", readOnly: Boolean(user), autocomplete: "off", autocapitalize: "none" }),
    field("Password", "password", secret), field("Repeat the password", "repeated", secret),
  ], "Save", async ({ user: name, password, repeated }) => {
    const exists = async () => (await listUsers()).some((entry) => entry.user === name);
    if (password !== repeated) throw new Error("The passwords differ.");
    if (!user && await exists()) throw new Error("This user exists. Use Set password in its row.");
    const save = async () => {
      await task("set-password", { user: name, password, execute: true });
      await propagated(exists);
      refresh();
    };
    const { errors } = await task("set-password", { user: name, password });
    return saveUnlessWarned("Check the name and the password", errors, save);
  }));
}

async function ownLogin() {
  /** @type {{principal: string, access: string, groupsKnown: boolean, groups: string[]}} */
  const { principal, access, groupsKnown, groups } = (await task("login")).result;
  const remark = { "super-user": pill("super user", "warn"), unrestricted: pill("ACLs are not enforced") }[access] ?? "";
  return h("div", "", h("p", "", "You are ", h("strong", "", visibleName(principal)), " ", remark), !groupsKnown
    ? notice("Your groups are unknown, so the DENY ACLs of all groups apply to you, and no group's ALLOW ACL. Usually the token lacks the groups claim.", "warn")
    : table(groups.map((name) => `Group:${name}`), [["Your groups, as ACLs name them", (name) => name, visibleName]], "You are in no group."));
}

/** @param {Page} page */
export async function users(page) {
  const refused = await onCluster("Alter");
  heading(page, "Users", unless(refused, button("Add user", () => passwordDialog(), "primary")),
    unless(refused, button("Remove by name", () => removeUserDialog())));
  await section(page, "Your login", ownLogin);
  await pollTable(page.root.appendChild(card("SCRAM users")), tableView(/** @type {Message[]} */ ([]), [
    ["User", (u) => u.user, (u) => visibleName(u.user)], ["Mechanisms", (u) => u.mechanisms.join(", ")],
    ["", () => NaN, (u) => unless(refused, button("Set password", () => passwordDialog(u.user)))],
    ["", () => NaN, (u) => unless(refused, button("Remove user", () => removeUserDialog(u.user), "danger"))],
  ], "There are no SCRAM users. Users of PLAIN, certificates and single sign-on are not listed here.", page), listUsers);
}
