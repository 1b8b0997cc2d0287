// Kafka's errors in words, and the permission that a refused call needs.

/** @type {Record<number, [string, string]>} The name and the description of each code. */
const errors = await (await fetch("console/protocol/errors.json")).json();
/** @type {Record<number, string>} */
export const errorNames = Object.fromEntries(Object.entries(errors).map(([code, [name]]) => [code, name]));

/**
 * What each API, task or other call needs on the resource that an error names. For the APIs, that is from schema/apis.json.
 * @type {Record<string, string | Record<string, string>>}
 */
const NEEDS = {
  Metadata: "Describe", DescribeQuorum: "Describe", DescribeLogDirs: "Describe", DescribeConfigs: "DescribeConfigs",
  IncrementalAlterConfigs: "AlterConfigs", CreateTopics: "Create", DeleteTopics: "Delete", ListOffsets: "Describe", Produce: "Write",
  FindCoordinator: "Describe", ListGroups: "Describe", DescribeGroups: "Describe", DeleteGroups: "Delete", ListTransactions: "Describe",
  DescribeTransactions: "Describe", DescribeAcls: "Describe", CreateAcls: "Alter", DeleteAcls: "Alter", DeleteRecords: "Delete",
  OffsetCommit: "Read", OffsetDelete: { group: "Delete", topic: "Read" }, AlterShareGroupOffsets: "Read",
  DeleteShareGroupOffsets: { group: "Delete", topic: "Read" }, DescribeClientQuotas: "DescribeConfigs", AlterClientQuotas: "AlterConfigs",
  DescribeUserScramCredentials: "Describe", AlterUserScramCredentials: "Alter", CreatePartitions: "Alter", InitProducerId: "Write",
  search: "Read", health: "Describe", problems: "Describe", topics: "Describe", load: "Describe", groups: "Describe", "plan-reset": "Describe",
  "plan-deletion": "Describe", "plan-config": "DescribeConfigs", moves: "Describe and DescribeConfigs", connections: "Describe",
};

const MEMBERS = "Stop the group's consumers first.";
/** What ends an error, wherever the pages meet it. @type {Record<string, string>} */
const HINTS = {
  UNKNOWN_MEMBER_ID: MEMBERS, GROUP_SUBSCRIBED_TO_TOPIC: MEMBERS, NON_EMPTY_GROUP: MEMBERS,
  UNKNOWN_TOPIC_OR_PARTITION: "The Topics page lists those that exist.",
  SECURITY_DISABLED: "ACLs need authorizer.class.name on every node.",
};

const DENIED = "Not authorized";

/** @param {unknown} error */
export const isDenied = (error) => error instanceof Error && error.message.startsWith(DENIED);

/** The message for a text that names an authorization error. @param {string} text @param {string} source The API, task or call. */
export function denial(text, source) {
  const [name, kind] = /\b([A-Z_]+)_AUTHORIZATION_FAILED\b/.exec(text) ?? [];
  if (!kind) return undefined;
  const resource = kind.toLowerCase().replace("_", " ");
  // A task may send several APIs, and then its error begins with the one that failed.
  const api = /^(?:dohle console: )?(\w+): .*_AUTHORIZATION_FAILED/m.exec(text)?.[1] ?? "";
  const needs = NEEDS[Object.hasOwn(NEEDS, api) ? api : source];
  return `${DENIED}: this needs ${(typeof needs === "object" ? needs[resource] : needs) ?? "a permission"} on the ${resource} (${name}).`;
}

/** Parses a response, and gives each part that was denied its message. @param {string} text @param {string} source As for denial(). */
export const parseResponse = (text, source) => JSON.parse(text, !/"errorCode": ?(29|30|31|53)\b/.test(text) ? undefined : (_, value) => {
  const denied = value?.errorCode && denial(errorNames[value.errorCode], source);
  return denied ? { ...value, denied } : value;
});

/** @param {Record<string, any>} entry A part of a response that has an error code. @returns {string} */
export function errorText({ errorCode, errorMessage, denied }) {
  const [name, description] = errors[errorCode] ?? [`error ${errorCode}`];
  const text = (errorMessage || description || "The broker refused the request").replace(/\.$/, "");
  return denied ?? denial(name, "") ?? `${text} (${name}). ${HINTS[name] ?? ""}`.trim();
}
