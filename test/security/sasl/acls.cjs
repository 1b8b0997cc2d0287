// kafkajs over SASL_SSL: failed logins, certificate verification and ACLs. Arguments: KAFKAJS-PATH READY-LINE PASSWORD-OF-BOB.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const [library, line, password] = process.argv.slice(2);
const { Kafka, AclResourceTypes, AclOperationTypes, AclPermissionTypes, ResourcePatternTypes, logLevel } = require(library);
const { bootstrap, security } = JSON.parse(line);

function client(sasl, ssl = { ca: fs.readFileSync(security.ca) }) {
  return new Kafka({ brokers: [bootstrap], ssl, sasl: { mechanism: "scram-sha-512", ...sasl }, logLevel: logLevel.NOTHING,
    connectionTimeout: 30000, authenticationTimeout: 30000, retry: { retries: 0 } });
}

async function main() {
  for (const mechanism of ["plain", "scram-sha-256", "scram-sha-512"]) {
    await assert.rejects(client({ ...security, mechanism, password: "wrong" }).admin().connect(), /SASL .* authentication failed/);
  }
  await assert.rejects(client(security, true).admin().connect(), /certificate/);

  const admin = client(security).admin();
  const bob = client({ username: "bob", password }).producer();
  const send = () => bob.send({ topic: "t", messages: [{ value: "x" }] });
  const entry = { principal: "User:bob", host: "*", operation: AclOperationTypes.WRITE, permissionType: AclPermissionTypes.ALLOW };
  const resource = { resourceType: AclResourceTypes.TOPIC, resourceName: "t", resourcePatternType: ResourcePatternTypes.LITERAL };
  const acl = { ...resource, ...entry };
  await Promise.all([admin.connect(), bob.connect()]);
  await assert.rejects(send(), /Topic authorization failed/);
  await admin.createAcls({ acl: [acl] });
  assert.deepEqual((await admin.describeAcls(acl)).resources, [{ ...resource, acls: [entry] }]);
  assert.equal((await send())[0].baseOffset, "0");
  assert.equal((await admin.deleteAcls({ filters: [acl] })).filterResponses[0].matchingAcls.length, 1);
  await assert.rejects(send(), /Topic authorization failed/);
  await Promise.all([admin.disconnect(), bob.disconnect()]);
  console.log("done");
}

main();
