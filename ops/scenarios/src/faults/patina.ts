/** Runs the commands that operators use, against the fleet of a fault test. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { outputOf } from "@patina/testkit";
import { REGION, type Region } from "./agents.ts";

/**
 * The index may have an app that only a lost disk knew. Its region looks every 15 s, and waits for 30 s for changes that may yet arrive,
 * before it removes the app.
 */
const CONSISTENT_WITHIN_SECONDS = 75;

/** Restores the data directories of all agents from the newest checkpoint. Returns the first line of the output. */
export async function restoreRegion({ fleet }: Region): Promise<string> {
  const file = join(fleet.dir, "fleet.json");
  const listed = (cluster: string): object[] =>
    fleet.hosts(cluster).map(({ name, api, nodeDir }) => ({ name, api, node_dir: nodeDir }));
  const agents = { regions: { [REGION]: listed(REGION) }, global: listed("global") };
  writeFileSync(file, JSON.stringify({ checkpoints: fleet.checkpoints, ...agents }));
  const said = await outputOf(
    fleet.patina("region", "restore", "--region", REGION, "--from", "latest", "--replace", "--fleet", file),
  );
  return said.split("\n")[0] ?? "";
}

/** Compares all copies and the index. Returns the problems that the command has printed. */
export async function verifyFleet({ fleet }: Region): Promise<string[]> {
  const within = String(CONSISTENT_WITHIN_SECONDS);
  const { status, stdout, stderr } = await fleet.patina("verify", "--all", "--scrub", "--within", within);
  if (status === 0) return [];
  const lines = `${stderr}\n${stdout}`.split("\n").filter((line) => line.trim() !== "" && !/\sequal\s/.test(line));
  return [`\`patina verify\` ended with ${status}`, ...lines];
}
