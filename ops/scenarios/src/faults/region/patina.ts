/** Runs the commands that operators use, against the fleet of a fault test. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expectThat, runPatina } from "@patina/testkit";
import type { Agent } from "./agent.js";
import { REGION, type Region } from "./region.js";

/**
 * The index may have an app that only a lost disk knew. Its region looks every 15 s, and waits for 30 s for changes that may yet arrive,
 * before it removes the app.
 */
const CONSISTENT_WITHIN_SECONDS = 75;

interface Output {
  readonly status: number;
  readonly said: string;
  readonly errors: string;
}

/** Restores the data directories of all agents from the newest checkpoint. Returns the first line of the output. */
export async function restoreRegion(region: Region): Promise<string> {
  const { status, said, errors } = await patina(region, ["region", "restore", REGION, "--from", "latest", "--replace"]);
  expectThat(status === 0, `\`patina region restore\` ended with ${status}: ${errors}`);
  return said.split("\n")[0] ?? "";
}

/** Compares all copies and the index. Returns the problems that the command has printed. */
export async function verifyFleet(region: Region): Promise<string[]> {
  const within = String(CONSISTENT_WITHIN_SECONDS);
  const { status, said, errors } = await patina(region, ["verify", "--all", "--scrub", "--within", within]);
  if (status === 0) return [];
  const lines = `${errors}\n${said}`.split("\n").filter((line) => line.trim() !== "" && !/\sequal\s/.test(line));
  return [`\`patina verify\` ended with ${status}`, ...lines];
}

async function patina({ dir, checkpoints, agents, routers }: Region, args: readonly string[]): Promise<Output> {
  const fleet = join(dir, "fleet.json");
  const listed = (of: readonly Agent[]): object[] =>
    of.map(({ name, member, client }) => ({ name, api: client.url, node_dir: join(member.dir, "disk", "node") }));
  const content = { regions: { [REGION]: listed(agents) }, global: listed(routers) };
  writeFileSync(fleet, JSON.stringify({ checkpoints: pathToFileURL(checkpoints).href, ...content }));
  const { status, stdout, stderr } = await runPatina([...args, "--fleet", fleet]);
  return { status, said: stdout.trim(), errors: stderr.trim() };
}
