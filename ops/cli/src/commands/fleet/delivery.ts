/**
 * Delivers join bundles for commands such as `patina fleet add` and `patina fleet renew`. By default, bundles are saved
 * as files for the operator to copy. With `--ssh`, each bundle is piped directly to `patina join` on its host.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { type FleetDir, type FleetHost, type JoinBundle, joinBundleFor } from "@patina/provisioning";
import { writeSecret } from "@patina/system";
import { pc } from "../../colours.js";
import { counted, note } from "../../output.js";
import { admitToDelivery } from "./revoked-neighbour.js";

export interface SshFlags {
  readonly ssh?: boolean;
  readonly sshUser?: string;
}

export interface BundleFlags extends SshFlags {
  readonly dir: string;
  readonly out: string;
}

interface Delivery {
  readonly machine: FleetHost;
  readonly file: JoinBundle;
  /** Where the bundle is saved if it is not delivered over SSH. */
  readonly path: string;
  /** Runs on the host before it joins. */
  readonly preparation?: Step | undefined;
}

/** Builds each trusted host's bundle, with a path in `out`. `isRenewed` forces a new certificate for each. */
export async function deliveriesFor(
  fleet: FleetDir,
  machines: readonly FleetHost[],
  out: string,
  isRenewed = false,
): Promise<Delivery[]> {
  const plan = fleet.read();
  const deliveries: Delivery[] = [];
  for (const machine of machines) {
    if (!admitToDelivery(machine)) continue;
    const path = join(out, machine.cluster, `${machine.name}.machine`);
    deliveries.push({ machine, path, file: await joinBundleFor(fleet, plan, machine, isRenewed) });
  }
  return deliveries;
}

/** Creates a join bundle for each host, and either saves it or delivers it over SSH. */
export async function distributeBundles(
  fleet: FleetDir,
  machines: readonly FleetHost[],
  flags: BundleFlags,
  { isRenewed, preparation }: { readonly isRenewed?: boolean; readonly preparation?: Step } = {},
): Promise<void> {
  const deliveries = await deliveriesFor(fleet, machines, flags.out, isRenewed);
  if (flags.ssh === true)
    return deliverOverSsh(
      deliveries.map((it) => ({ ...it, preparation })),
      flags,
    );
  for (const delivery of deliveries) writeJoinBundle(delivery);
  note(
    pc.dim(
      `${counted(deliveries.length, "file")} with private keys: run \`patina join FILE\` on each host, then delete them.`,
    ),
  );
}

function writeJoinBundle({ machine, file, path }: Delivery): void {
  writeSecret(path, `${JSON.stringify(file)}\n`);
  process.stdout.write(`${machine.address} ${path}\n`);
}

/**
 * Runs `patina join` on one host at a time, because joining may restart the agent. Unreachable hosts are skipped. Any
 * other failure stops the rollout, because the same change could break every host. After any failure, the function
 * saves the undelivered bundles as files, and throws. `retry` tells the operator how to deliver them again.
 */
export async function deliverOverSsh(
  deliveries: readonly Delivery[],
  { sshUser = "root" }: SshFlags,
  retry = `\`patina fleet renew ${sshUser === "root" ? "--ssh" : `--ssh-user ${sshUser}`}\``,
): Promise<void> {
  const undelivered = new Set(deliveries);
  const failures: AppError[] = [];
  for (const delivery of deliveries) {
    const failure = await prepareAndJoin(delivery, sshUser);
    if (failure === undefined) {
      undelivered.delete(delivery);
      continue;
    }
    failures.push(failure);
    if (failure.code !== "agent-unreachable") break;
  }
  const last = failures.at(-1);
  if (last === undefined) return;
  for (const delivery of undelivered) writeJoinBundle(delivery);
  const causes = failures.map(({ message }) => `\n  ${message}`).join("");
  throw new AppError(
    last.code,
    `${undelivered.size} of ${counted(deliveries.length, "agent")} did not join:${causes}`,
    {
      hint: `${last.hint ?? ""} The change is saved in the fleet directory, so ${retry} delivers it again. You can also run \`patina join FILE\` on each host, with the files listed above. They contain private keys, so delete them either way.`,
    },
  );
}

/** Returns the error of the first step that fails, if any. */
export async function prepareAndJoin(
  { machine, file, preparation }: Omit<Delivery, "path">,
  user: string,
): Promise<AppError | undefined> {
  if (preparation !== undefined) {
    const failure = await runOverSsh(machine, user, preparation);
    if (failure !== undefined) return failure;
  }
  return runOverSsh(machine, user, {
    what: `joining ${machine.cluster} as ${machine.name}`,
    script: "patina join -",
    input: JSON.stringify(file),
  });
}

/** A shell command that runs as root on a host. The script is wrapped in single quotes, so it must not contain any. */
interface Step {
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
async function runOverSsh(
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
