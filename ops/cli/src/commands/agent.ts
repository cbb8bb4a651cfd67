/** `patina agent --config FILE`: runs an agent of either tier in this process, until SIGTERM or Ctrl-C. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Writable } from "node:stream";
import { pathToFileURL } from "node:url";
import { EXIT } from "@patina/base";
import { agentConfigSchema, loadConfig } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { PROGRAMS } from "@patina/provisioning";
import type { Command } from "commander";
import { z } from "zod";

/** The rest of the file is checked by the agent itself. */
const clusterOnly = z.looseObject({ cluster: agentConfigSchema.shape.cluster });
/** Characters of an agent's error output that are kept, to find why it has ended. */
const LAST_WORDS_MAX = 8192;

export function addAgent(program: Command): void {
  program
    .command("agent")
    .description("run an agent: a regional one, or a global one if its cluster is `global`")
    .requiredOption("--config <file>", "its configuration: infra/config/ has commented examples")
    .action(async ({ config }: { config: string }) => runAgent(config));
}

function programOf(config: string): string {
  const { cluster } = loadConfig(config, process.env, clusterOnly);
  return cluster.name === GLOBAL_CLUSTER ? PROGRAMS.global : PROGRAMS.regional;
}

async function runAgent(config: string): Promise<void> {
  const main = programOf(config);
  process.argv = [process.execPath, main, "--config", config];
  await import(pathToFileURL(main).href);
}

/** For hosts without a supervisor. An agent ends to take a restored state or a disk that works again, and is then started again. Any other end is this command's. */
export async function keepAgentRunning(config: string): Promise<void> {
  const args = [programOf(config), "--config", config, "--exit-with-parent"];
  for (let isRestored = true; isRestored;) {
    const agent = spawn(process.execPath, args, { stdio: ["pipe", "inherit", "pipe"] });
    let [lastWords, isStopped] = ["", false];
    const stop = (): void => {
      isStopped = true;
      agent.stdin.end();
    };
    agent.stdin.on("error", () => undefined); // The agent has ended already.
    // A pipe straight into a log on a full disk would end at the first error.
    agent.stderr
      .on("data", (text) => (lastWords = (lastWords + String(text)).slice(-LAST_WORDS_MAX)))
      .pipe(new Writable({ write: (text: Buffer, _, done) => void process.stderr.write(text, () => done()) }));
    process.on("SIGINT", stop).on("SIGTERM", stop);
    const [status] = (await once(agent, "close")) as [number | null];
    process.off("SIGINT", stop).off("SIGTERM", stop);
    isRestored = !isStopped && /^(generation-over|disk-recovered): /m.test(lastWords);
    process.exitCode = status ?? EXIT.failed;
  }
}
