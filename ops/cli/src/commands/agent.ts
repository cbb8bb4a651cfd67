/**
 * Implements `patina agent --config FILE`, which runs an agent in this process until SIGTERM or Ctrl-C. The cluster
 * name in the configuration decides whether the agent is a worker or a router. This file also has the restart loop that
 * `patina join` uses on hosts without systemd.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Writable } from "node:stream";
import { pathToFileURL } from "node:url";
import { EXIT } from "@patina/base";
import { agentConfigSchema, loadConfig } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { PROGRAMS } from "@patina/provisioning";
import { YOUNG_HEAP_FLAG } from "@patina/system";
import type { Command } from "commander";
import { z } from "zod";

/** Reads only the cluster section of the configuration. The agent validates the rest itself. */
const clusterOnly = z.looseObject({ cluster: agentConfigSchema.shape.cluster });
/** How many characters from the end of an agent's error output are kept, to find out why it exited. */
const STDERR_TAIL_CHARS_MAX = 8192;

export function addAgent(program: Command): void {
  program
    .command("agent")
    .requiredOption("--config <file>", "the agent's configuration file; see infra/config/ for commented examples")
    .action(async ({ config }: { config: string }) => runAgent(config));
}

function programOf(config: string): string {
  const { cluster } = loadConfig(config, process.env, clusterOnly);
  return cluster.name === GLOBAL_CLUSTER ? PROGRAMS.global : PROGRAMS.regional;
}

async function runAgent(config: string): Promise<void> {
  const main = programOf(config);
  // The agent's program starts when it is imported, and reads its flags from `process.argv`.
  process.argv = [process.execPath, main, "--config", config];
  await import(pathToFileURL(main).href);
}

/**
 * Runs the agent as a child process, for hosts without a service manager. An agent exits on purpose when it cannot
 * close its database for a restore, or when its disk works again, and is restarted in those two cases. After any other exit, this command
 * exits with the agent's status.
 */
export async function keepAgentRunning(config: string): Promise<void> {
  const args = [YOUNG_HEAP_FLAG, programOf(config), "--config", config, "--exit-with-parent"];
  for (let shouldStart = true; shouldStart;) {
    const agent = spawn(process.execPath, args, { stdio: ["pipe", "inherit", "pipe"] });
    let stderrTail = "";
    let isStopped = false;
    const stop = (): void => {
      isStopped = true;
      // With `--exit-with-parent`, the agent shuts down when its standard input closes.
      agent.stdin.end();
    };
    agent.stdin.on("error", () => undefined); // The agent has already exited.
    // Write errors are ignored. Piping directly to a log on a full disk would stop at the first error.
    agent.stderr
      .on("data", (text) => (stderrTail = (stderrTail + String(text)).slice(-STDERR_TAIL_CHARS_MAX)))
      .pipe(new Writable({ write: (text: Buffer, _, done) => void process.stderr.write(text, () => done()) }));
    process.on("SIGINT", stop).on("SIGTERM", stop);
    const [status] = (await once(agent, "close")) as [number | null];
    process.off("SIGINT", stop).off("SIGTERM", stop);
    shouldStart = !isStopped && /^(generation-over|disk-recovered): /m.test(stderrTail);
    process.exitCode = status ?? EXIT.failed;
  }
}
