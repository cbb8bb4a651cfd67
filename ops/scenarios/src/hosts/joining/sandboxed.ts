/**
 * Runs inside a sandbox: makes nine bare machines a fleet of two regions, as a new user would, with two commands for each machine and three
 * besides. With the argument `life` it goes on with the pages about a fleet's life.
 */
import { resolve } from "node:path";
import { playInSandbox } from "@patina/testkit";
import { BareFleet, say } from "./bare-fleet.js";
import { checkReaders } from "./enforced-access.js";
import { followLife } from "./life.js";

const MACHINES = ["global", "iad", "fra"].flatMap((cluster) =>
  [1, 2, 3].map((n) => [cluster, `${cluster}-${n}`] as const),
);
const HELLO_HOST = "127.0.0.7";

await playInSandbox("join: nine bare machines become a fleet", async (dir, [name]) => {
  const fleet = new BareFleet(dir, [...MACHINES.map(([, machine]) => `${machine}.internal`), "syd-1.internal"]);
  await fleet.patina("fleet", "init", "iad", "fra", "--checkpoints", "file:///var/lib/patina-checkpoints");
  for (const [cluster, machine] of MACHINES) {
    await fleet.deliver(await fleet.patina("fleet", "add", cluster, machine, "--address", `${machine}.internal`));
  }
  say("$ export PATINA_IDENTITY=$PWD/patina-fleet/operator");
  fleet.env["PATINA_IDENTITY"] = resolve("patina-fleet/operator");
  await fleet.patina("context", "add", "prod", "https://global-1.internal:8080");
  await fleet.eventually(["status"], /(3 of 3[^]*){3}/);
  const insert = `INSERT INTO machines (id, app, state, address) VALUES ('m-1', 'hello', 'started', '${HELLO_HOST}:80')`;
  await fleet.patina("exec", "--region", "iad", insert);
  await fleet.eventually(["apps", "resolve", "hello", "--near", "fra"], /m-1/);
  await fleet.eventually(["verify", "--all"]);
  say("ok: nine machines are a fleet, and a write in iad resolves near fra");
  await checkReaders(fleet, HELLO_HOST);
  if (name === "life") await followLife(fleet);
});
