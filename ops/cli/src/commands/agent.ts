/** `patina agent --config FILE`: runs an agent of either tier in this process, until SIGTERM or Ctrl-C. */
import { pathToFileURL } from "node:url";
import { agentConfigSchema, loadConfig } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/fleet";
import { PROGRAMS } from "@patina/provisioning";
import type { Command } from "commander";
import { z } from "zod";

/** The rest of the file is checked by the agent itself. */
const clusterOnly = z.looseObject({ cluster: agentConfigSchema.shape.cluster });

export function addAgent(program: Command): void {
  program
    .command("agent")
    .description("run an agent: a regional one, or a global one if its cluster is `global`")
    .requiredOption("--config <file>", "its configuration: infra/config/ has commented examples")
    .action(async ({ config }: { config: string }) => runAgent(config));
}

/** Runs the agent in this process. */
export async function runAgent(config: string): Promise<void> {
  const { cluster } = loadConfig(config, process.env, clusterOnly);
  const main = cluster.name === GLOBAL_CLUSTER ? PROGRAMS.global : PROGRAMS.regional;
  process.argv = [process.execPath, main, "--config", config];
  await import(pathToFileURL(main).href);
}
