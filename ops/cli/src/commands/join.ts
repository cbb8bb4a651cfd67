/** `patina join FILE`: makes this machine a member: writes its files, checks them, and starts the agent. */
import { resolve } from "node:path";
import { AppError, asAppError } from "@patina/base";
import { DataDir } from "@patina/data-dir";
import { GLOBAL_CLUSTER } from "@patina/fleet";
import {
  checkAgent,
  hasSystemd,
  installMachine,
  installRegisterFlags,
  readMachineFile,
  startService,
  USUAL,
} from "@patina/provisioning";
import type { Command } from "commander";
import { note } from "../output.js";
import { runAgent } from "./agent.js";
import { EXIT_CONFIG, findingsText } from "./check.js";
import { checkRegisterFlags } from "./register.js";

interface JoinFlags {
  readonly etc: string;
  readonly data: string;
  readonly start: boolean;
  readonly register?: string;
}

export function addJoin(program: Command): void {
  program
    .command("join")
    .description("make this machine a member with the file of `patina fleet add`, and start its agent")
    .argument("<file>", "the machine's file, or - for standard input")
    .option("--etc <dir>", "the directory for configuration and keys", USUAL.etc)
    .option("--data <dir>", "the directory for the database", USUAL.data)
    .option(
      "--register <flags>",
      "also run `patina register` with these flags from a unit, such as '--docker --consul'",
    )
    .option("--no-start", "only write and check the files")
    .action(join);
}

async function join(file: string, { etc, data, start, register }: JoinFlags): Promise<void> {
  const machine = await readMachineFile(file);
  const words = register === undefined ? undefined : registerWords(register, machine.cluster);
  const { config, isKept, isNew } = installMachine(machine, { etc, data });
  if (isKept) note(`${config} was changed by hand, and stays as it is`);
  const findings = await checkAgent(config, process.env);
  note(findingsText(config, findings).trimEnd());
  if (findings.some(({ level }) => level === "problem")) {
    process.exitCode = EXIT_CONFIG;
    return;
  }
  const registrar = installRegisterFlags(machine.cluster, etc, words);
  if (!start) return;
  if (hasSystemd()) {
    const service = startService(machine.cluster, { etc, data }, { isNew, registrar });
    note(`${service} runs. /readyz says when it has the cluster's data.`);
    if (registrar !== "none") note(`\`journalctl -u patina-register@${machine.cluster}\` has the registrar's log.`);
    return;
  }
  if (words !== undefined) note(`There is no systemd here, so run this yourself: patina register ${words.join(" ")}`);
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

function registerWords(flags: string, cluster: string): string[] {
  if (cluster === GLOBAL_CLUSTER)
    throw new AppError("bad-request", "--register: a global machine has no services", { hint: "Use it on workers." });
  if (/["'\\$`]/.test(flags)) {
    const hint = "Use paths without spaces, or write a unit of your own.";
    throw new AppError("bad-request", "--register: the flags cannot have quotes, backslashes or $", { hint });
  }
  const words = flags.split(/\s+/).filter((word) => word !== "");
  checkRegisterFlags(words);
  return words;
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
