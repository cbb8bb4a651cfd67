/**
 * Runs shell commands on a host over SSH, for the `--ssh` and `--install` options of the `patina fleet` commands. A
 * step's data, such as a join bundle or a Debian package, is piped to its standard input.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import type { FleetHost } from "@patina/provisioning";
import { note } from "../output.js";

/** A shell command that runs as root on a host. The script is wrapped in single quotes, so it must not contain any. */
export interface Step {
  readonly what: string;
  readonly script: string;
  readonly input?: string | Buffer;
}

/** The exit status of `ssh` when it cannot connect or log in, or loses the connection. */
const SSH_FAILED = 255;
const COMMAND_MISSING = 127;
const SSH_OPTIONS = ["-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=20"];
/** On the Red Hat family, sudo's PATH lacks the directory in which the archive and npm put the command. */
const EXTEND_PATH = "PATH=$PATH:/usr/local/bin";
const DEBIAN_MAGIC = "!<arch>\ndebian-binary";
/**
 * Installs the Debian package from standard input. The file must be world-readable, because apt reads it as an
 * unprivileged user. apt waits for its lock, because a host that has just booted may still be installing updates.
 */
const INSTALL = [
  "deb=$(mktemp --suffix=.deb)",
  'trap "rm -f $deb" EXIT',
  'cat >"$deb"',
  'chmod 644 "$deb"',
  'DEBIAN_FRONTEND=noninteractive apt-get install -qq -o DPkg::Lock::Timeout=120 "$deb"',
].join(" && ");

/**
 * Runs a step over SSH, and returns an error if it fails. The host's output goes to standard error, because scripts
 * read the list of bundles from standard output.
 */
export async function runOverSsh(
  { address }: FleetHost,
  user: string,
  { what, script, input = "" }: Step,
): Promise<AppError | undefined> {
  note(`${address}: ${what}`);
  const command = `${user === "root" ? "" : "sudo -n "}sh -c '${EXTEND_PATH}; ${script}'`;
  const ssh = spawn("ssh", [...SSH_OPTIONS, "-l", user, "--", address, command], {
    stdio: ["pipe", process.stderr, "inherit"],
  });
  ssh.stdin.on("error", () => undefined).end(input); // The exit status tells why ssh has stopped reading.
  try {
    await once(ssh, "close");
  } catch (cause) {
    return new AppError("config-invalid", `cannot run ssh: ${messageOf(cause)}`, {
      cause,
      hint: "Install OpenSSH's client.",
    });
  }
  if (ssh.exitCode === 0) return undefined;
  if (ssh.exitCode === SSH_FAILED)
    return new AppError("agent-unreachable", `${address}: the SSH connection failed`, {
      hint: `Check that \`ssh ${user}@${address}\` works, or name another user with --ssh-user.`,
    });
  return new AppError("config-invalid", `${address}: ${what} failed with status ${ssh.exitCode ?? ssh.signalCode}`, {
    hint: ssh.exitCode === COMMAND_MISSING ? "Install Patina on that host." : "See the host's output above.",
  });
}

/** Throws `bad-request` unless the local file at `path` is a Debian package. */
export function packageInstallStep(path: string): Step {
  const hint = "Name Patina's .deb file. On hosts without apt, install Patina yourself, and leave out --install.";
  let input: Buffer;
  try {
    input = readFileSync(path);
  } catch (cause) {
    throw new AppError("bad-request", `--install: ${messageOf(cause)}`, { cause, hint });
  }
  if (input.toString("latin1", 0, DEBIAN_MAGIC.length) !== DEBIAN_MAGIC)
    throw new AppError("bad-request", `--install: ${path} is not a Debian package`, { hint });
  return { what: "installing the package", script: INSTALL, input };
}
