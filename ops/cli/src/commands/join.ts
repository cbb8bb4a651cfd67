/** `patina join FILE`: makes this machine a member: writes its files, checks them, and starts the agent. */
import { resolve } from "node:path";
import { asAppError } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import { checkAgent, hasSystemd, installMachine, readMachineFile, startService, USUAL } from "@patina/provisioning";
import type { Command } from "commander";
import { note } from "../output.js";
import { runAgent } from "./agent.js";
import { EXIT_CONFIG, findingsText } from "./check.js";

interface JoinFlags {
  readonly etc: string;
  readonly data: string;
  readonly start: boolean;
}

export function addJoin(program: Command): void {
  program
    .command("join")
    .description("make this machine a member with the file of `patina fleet add`, and start its agent")
    .argument("<file>", "the machine's file, or - for standard input")
    .option("--etc <dir>", "the directory for configuration and keys", USUAL.etc)
    .option("--data <dir>", "the directory for the database", USUAL.data)
    .option("--no-start", "only write and check the files")
    .action(join);
}

async function join(file: string, { etc, data, start }: JoinFlags): Promise<void> {
  const machine = await readMachineFile(file);
  const { config, isKept, isNew } = installMachine(machine, { etc, data });
  if (isKept) note(`${config} was changed by hand, and stays as it is`);
  const findings = await checkAgent(config, process.env);
  note(findingsText(config, findings).trimEnd());
  if (findings.some(({ level }) => level === "problem")) {
    process.exitCode = EXIT_CONFIG;
    return;
  }
  if (!start) return;
  if (hasSystemd()) {
    note(`${startService(machine.cluster, { etc, data }, isNew)} runs. /readyz says when it has the cluster's data.`);
    return;
  }
  if (isRunning(resolve(data, machine.cluster, "node"))) {
    note(
      isNew
        ? "The agent runs with its old configuration: restart it."
        : "The running agent loads the files within seconds.",
    );
    return;
  }
  note("There is no systemd here, so the agent runs until this command ends.");
  await runAgent(config);
}

function isRunning(nodeDir: string): boolean {
  try {
    DataDir.assertUnused(nodeDir);
    return false;
  } catch (thrown) {
    if (asAppError(thrown).code === "data-dir-in-use") return true;
    throw thrown;
  }
}
