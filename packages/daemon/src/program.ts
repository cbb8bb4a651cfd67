/**
 * The process lifecycle that the regional agent and the router share. Each program's `main.ts` calls `runProgram`,
 * which parses the arguments, starts the agent, and stops it on a signal. After a fatal error, it prints the cause and
 * the remedy, and exits with a status that tells a configuration mistake from other failures.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { AppError, asAppError, messageOf, printableLines } from "@patina/base";
import {
  limitHeapGrowth,
  lowerHelperThreadPriority,
  readSqlFiles,
  raiseConnectAttemptTimeout,
  withPriority,
} from "@patina/system";
import { AgentProcess, type Program } from "./switch/agent-process.ts";

export interface ProgramInput {
  readonly argv: readonly string[];
  /** Reads the configuration, which lasts as long as the process. */
  readonly load: (configPath: string) => Program;
}

/** Exit statuses of sysexits.h: the configuration is wrong, or the software or its disk failed. */
const EXIT_CONFIG = 78;
const EXIT_FAILED = 70;
const LAST_ANSWERS_MS = 100;
/** If a clean stop takes longer than this, the process exits with a failure. */
const STOP_WITHIN_MS = 10_000;

/**
 * The bits that are added to the umask. The database, its copies and its checkpoints contain all rows, so other users
 * get no access to the agent's files. The group's permissions are unchanged.
 */
const UMASK_OTHERS = 0o007;

const CONFIG_CODES = new Set([
  "config-invalid",
  "schema-invalid",
  "port-in-use",
  "data-dir-foreign",
  "data-dir-in-use",
  "store-foreign",
]);

/** Runs until SIGINT or SIGTERM. A failed start prints the cause and the remedy, and exits with 78 or 70. */
export async function runProgram({ argv, load }: ProgramInput): Promise<void> {
  const onFatal = (error: AppError): void => {
    // The delay lets the clients of rejected writes receive their responses.
    setTimeout(() => exitWith(error), LAST_ANSWERS_MS);
  };
  raiseConnectAttemptTimeout();
  lowerHelperThreadPriority();
  // The inner call returns the previous mask, to which the outer call adds the bits.
  process.umask(process.umask(UMASK_OTHERS) | UMASK_OTHERS);
  let running: AgentProcess | undefined;
  let isStopping = false;
  const stop = (): void => {
    // The parent may exit while the agent is still starting. Exit immediately then, because the start may wait long
    // for the object store, and is safe to interrupt at any step.
    if (running === undefined) process.exit(0);
    if (isStopping) return;
    isStopping = true;
    setTimeout(() => process.exit(EXIT_FAILED), STOP_WITHIN_MS).unref();
    running.stop().then(
      () => process.exit(0),
      (thrown: unknown) => exitWith(asAppError(thrown)),
    );
  };
  try {
    const { configPath, exitWithParent } = readArguments(argv);
    if (exitWithParent) process.stdin.on("end", stop).resume();
    running = await AgentProcess.start(load(configPath), onFatal);
    // This must come after the start, because V8 discards Node's precompiled modules when a flag changes.
    limitHeapGrowth();
  } catch (thrown) {
    return exitWith(asAppError(thrown));
  }
  process.on("SIGINT", stop);
  process.on("SIGTERM", stop);
}

/** Returns Patina's version, from `package.json`. */
export function releaseVersion(): string {
  const text = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  return (JSON.parse(text) as { version: string }).version;
}

/** The text of schema files and directories. Throws `schema-invalid`. */
export function readSchema(paths: readonly (string | URL)[]): string {
  const files = paths.map((path) => (typeof path === "string" ? path : fileURLToPath(path)));
  return readSqlFiles(files, { code: "schema-invalid", hint: "Check schema.paths." }).sql;
}

/**
 * `--exit-with-parent` stops the program when its standard input closes, so that it does not outlive its supervisor.
 */
function readArguments(argv: readonly string[]): { configPath: string; exitWithParent: boolean } {
  const hint = "Start it as: main.js --config FILE.toml";
  let values;
  try {
    const options = { config: { type: "string" }, "exit-with-parent": { type: "boolean", default: false } } as const;
    values = parseArgs({ args: [...argv], options }).values;
  } catch (cause) {
    throw new AppError("config-invalid", messageOf(cause), { cause, hint });
  }
  if (values.config === undefined) throw new AppError("config-invalid", "no configuration given", { hint });
  return { configPath: values.config, exitWithParent: values["exit-with-parent"] };
}

function exitWith(error: AppError): void {
  const hint = error.hint === undefined ? "" : `\n  ${error.hint}`;
  process.stderr.write(withPriority("error", printableLines(`${error.code}: ${error.message}${hint}\n`)));
  process.exit(CONFIG_CODES.has(error.code) ? EXIT_CONFIG : EXIT_FAILED);
}
