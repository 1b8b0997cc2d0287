// Why the user may not take an action. The reason is empty if the action is allowed, or if that is unknown: the brokers decide anyway.
import { call, kafka } from "./api.js";

const BITS = { Read: 3, Write: 4, Create: 5, Delete: 6, Alter: 7, Describe: 8, DescribeConfigs: 10, AlterConfigs: 11 };
/** @typedef {keyof typeof BITS} Operation */
/** @typedef {(operation: Operation) => string} Refusal */

/** @param {number | undefined} operations Kafka's authorized operations; negative if unknown. @param {Operation} operation */
const lacks = (operations, operation) => operations !== undefined && operations >= 0 && !(operations & 1 << BITS[operation]);

/** @param {number | undefined} operations @param {string} resource @returns {Refusal} */
export const refusal = (operations, resource) => (operation) => (lacks(operations, operation) ? `You lack the ${operation} permission on ${resource}.` : "");

/** Version 5 also answers for groups that are not classic. @param {string} id @param {number} coordinator */
export async function onGroup(id, coordinator) {
  const operations = await kafka("DescribeGroups", { groups: [id], includeAuthorizedOperations: true }, coordinator)
    .then((response) => response.groups[0].authorizedOperations, () => -1);
  // Older brokers report neither operation on configs.
  return refusal(lacks(operations, "DescribeConfigs") ? operations | 1 << BITS.AlterConfigs : operations, "this group");
}

/** @returns {Promise<{cluster?: number, anyTopic?: number}>} */
const ofNode = () => call("permissions").catch(() => ({}));

/** A broker confirms a refusal, because it may have other super users than this node. @param {Operation} operation */
export async function onCluster(operation, local = ofNode()) {
  const { cluster } = await local;
  if (cluster !== undefined && !lacks(cluster, operation)) return "";
  const reported = await kafka("DescribeCluster", { includeClusterAuthorizedOperations: true }).then((response) => response.clusterAuthorizedOperations, () => -1);
  // Without Describe, a broker reports no operation at all.
  return refusal(reported || cluster, "the cluster")(operation);
}

/** @param {"Create" | "Write"} operation */
export async function onAnyTopic(operation) {
  const local = ofNode();
  if (!lacks((await local).anyTopic, operation) || (operation === "Create" && !await onCluster(operation, local))) return "";
  return `You have the ${operation} permission on no topic.`;
}

/** Delete on the cluster lets a user delete any topic. Brokers do not report it, but it usually comes with All. */
export async function mayDeleteAllTopics() {
  const local = ofNode();
  const { cluster } = await local;
  return cluster === undefined ? !await onCluster("Alter", local) : !lacks(cluster, "Delete");
}
