/**
 * Implements `patina support`, which collects the state of every agent in one compressed JSON file for a bug report.
 * The file is meant to be shared, so the command calls only routes that return neither rows nor credentials, and
 * includes none of the fleet's files.
 */
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { agentsOfCluster, type FleetAgent, GLOBAL_CLUSTER, isUnreachable, mapLimited } from "@patina/operator";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { type CommonOptions, loadFleetForReading, withCommon } from "../options/options.ts";
import { counted, print } from "../output.ts";

const TIMEOUT_MS = 5000;
const BASIC_PATHS = ["/readyz", "/metrics"];
/** The detailed responses grow with the cluster, so they are fetched from only this many agents per cluster. */
const DETAILED_AGENTS_MAX = 20;
const DETAIL_PATHS = ["/v1/members", "/v1/digest", "/v1/schema", "/v1/fleet", "/v1/checkpoint-notes"];
const WORKER_PATHS = ["/v1/border", "/v1/workers"];
const ROUTER_PATHS = ["/v1/regions", "/v1/switches", "/v1/index"];

export function addSupport(program: Command): void {
  withCommon(program.command("support"))
    .option("--region <region>", "include only this region and the global tier")
    .option("--out <file>", "the file to write, which must not exist yet", "patina-support.json.gz")
    .action(support);
}

async function support(options: CommonOptions & { readonly region?: string; readonly out: string }): Promise<void> {
  const fleet = await loadFleetForReading(options);
  const regions = options.region === undefined ? Object.keys(fleet.regions) : [options.region];
  const targets = [...regions, GLOBAL_CLUSTER].flatMap((cluster) => {
    const details = [...DETAIL_PATHS, ...(cluster === GLOBAL_CLUSTER ? ROUTER_PATHS : WORKER_PATHS)];
    return agentsOfCluster(fleet, cluster).map(({ name, api }, at) => {
      return { cluster, name, api, paths: [...BASIC_PATHS, ...(at < DETAILED_AGENTS_MAX ? details : [])] };
    });
  });
  const agents = await mapLimited(targets, async ({ paths, ...agent }) => ({
    ...agent,
    answers: await answersOf(agent, paths),
  }));
  const bundle = { taken_at: new Date(systemNow().wallMs).toISOString(), node: process.version, agents };
  try {
    writeFileSync(options.out, gzipSync(withoutSecrets(JSON.stringify(bundle, undefined, 1))), { flag: "wx" });
  } catch (cause) {
    throw new AppError("bad-request", `cannot write ${options.out}: ${messageOf(cause)}`, {
      cause,
      hint: "Name a new file with --out.",
    });
  }
  const text = `${options.out} describes ${counted(agents.length, "agent")}. It contains addresses, names and the schema. You can review it with zless.\n`;
  print(options.output, { file: options.out, agents: agents.length }, () => text);
}

async function answersOf({ api }: FleetAgent, paths: readonly string[]): Promise<Record<string, unknown>> {
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  const answers: Record<string, unknown> = {};
  for (const path of paths) {
    try {
      // Metrics are kept without their comment lines. A 503 is accepted because its body says why the agent is not
      // ready.
      answers[path] =
        path === "/metrics"
          ? (await client.text(path)).split("\n").filter((line) => /^\w/.test(line))
          : await client.request(path, { accept: [503] });
    } catch (thrown) {
      answers[path] = { error: messageOf(thrown) };
      if (isUnreachable(thrown)) break;
    }
  }
  return answers;
}

/**
 * Removes passwords and secret parameters from URLs, which can appear in configuration values and error messages.
 * `s3://user:pw@host?token=abc` becomes `s3://REMOVED@host?token=REMOVED`. The first pattern also covers a URL that is
 * percent-encoded inside another.
 */
export function withoutSecrets(text: string): string {
  return text
    .replaceAll(/(:\/\/|%3A%2F%2F)[^/\s"@&]+(@|%40)/gi, "$1REMOVED$2")
    .replaceAll(/([?&][\w-]*(?:secret|password|token|key|credential|signature)[\w-]*=)[^&\s"\\]+/gi, "$1REMOVED");
}
