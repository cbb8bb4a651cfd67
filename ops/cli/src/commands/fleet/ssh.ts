/** Runs shell scripts as root on a fleet's hosts, with the operator's own `ssh` and its configuration. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { AppError, messageOf } from "@patina/base";
import type { FleetHost } from "@patina/provisioning";
import { note } from "../../output.ts";

/** A script for `sh` that runs as root on a host. */
export interface Step {
  readonly what: string;
  readonly script: string;
  readonly input?: string | Buffer;
  /** After this time, the connection is closed, and counts as lost. Without it, the script must limit its own waits. */
  readonly withinMs?: number;
}

type Host = Pick<FleetHost, "address">;

/** The exit status of `ssh` when it cannot connect or log in, or loses the connection. */
const SSH_FAILED = 255;
const COMMAND_MISSING = 127;
const SSH_OPTIONS = ["-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=20"];
/** On the Red Hat family, sudo's PATH lacks the directory in which the archive and npm put the command. */
const EXTEND_PATH = "PATH=$PATH:/usr/local/bin";
/** Output beyond this length is dropped. */
const OUTPUT_CHARS_MAX = 1 << 20;

export function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * Announces a step and runs it, and returns an error if it fails. The host's output goes to standard error, because
 * scripts read the command's results from standard output.
 */
export async function runOverSsh(host: Host, user: string, step: Step): Promise<AppError | undefined> {
  note(`${host.address}: ${step.what}`);
  return connect(host, user, step, (text) => process.stderr.write(text));
}

/** Runs a step without announcing it, and returns its standard output, or an error if it fails. */
export async function readOverSsh(host: Host, user: string, step: Step): Promise<string | AppError> {
  let output = "";
  const failure = await connect(host, user, step, (text) => (output = (output + text).slice(0, OUTPUT_CHARS_MAX)));
  return failure ?? output;
}

async function connect(
  { address }: Host,
  user: string,
  { what, script, input = "", withinMs }: Step,
  onOutput: (text: string) => void,
): Promise<AppError | undefined> {
  const command = `${user === "root" ? "" : "sudo -n "}sh -c ${quoted(`${EXTEND_PATH}; ${script}`)}`;
  const ssh = spawn("ssh", [...SSH_OPTIONS, "-l", user, "--", address, command], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const timer = withinMs === undefined ? undefined : setTimeout(() => ssh.kill(), withinMs);
  ssh.stdout.setEncoding("utf8").on("data", onOutput);
  ssh.stdin.on("error", () => undefined).end(input); // The exit status tells why ssh has stopped reading.
  try {
    await once(ssh, "close");
  } catch (cause) {
    return new AppError("config-invalid", `cannot run ssh: ${messageOf(cause)}`, {
      cause,
      hint: "Install OpenSSH's client.",
    });
  } finally {
    clearTimeout(timer);
  }
  if (ssh.exitCode === 0) return undefined;
  if (ssh.killed || ssh.exitCode === SSH_FAILED) {
    const cause = ssh.killed ? `${what} took more than ${(withinMs ?? 0) / 1000} s` : "the SSH connection failed";
    return new AppError("agent-unreachable", `${address}: ${cause}`, {
      hint: `Check that \`ssh ${user}@${address}\` works, or name another user with --ssh-user.`,
    });
  }
  return new AppError("config-invalid", `${address}: ${what} failed with status ${ssh.exitCode ?? ssh.signalCode}`, {
    hint: ssh.exitCode === COMMAND_MISSING ? "Install Patina on that host." : "See the host's output above.",
  });
}
