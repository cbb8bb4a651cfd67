/**
 * Delivers join bundles for commands such as `patina fleet add` and `patina fleet renew`. A join bundle holds one
 * host's configuration and private keys. By default, bundles are saved as files for the operator to copy. With `--ssh`,
 * each bundle is piped directly to `patina join` on its host.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { type FleetDir, type FleetHost, type JoinBundle, joinBundleFor } from "@patina/provisioning";
import { writeSecret } from "@patina/system";
import { pc } from "../colours.js";
import { counted, note } from "../output.js";

export interface SshFlags {
  readonly ssh?: boolean;
  readonly sshUser?: string;
}

export interface BundleFlags extends SshFlags {
  readonly dir: string;
  readonly out: string;
}

/** A shell command that runs as root on a host. The script is wrapped in single quotes, so it must not contain any. */
interface Step {
  readonly what: string;
  readonly script: string;
  readonly input?: string | Buffer;
}

interface Delivery {
  readonly machine: FleetHost;
  readonly file: JoinBundle;
  /** Where the bundle is saved if it is not delivered over SSH. */
  readonly path: string;
  /** Runs on the host before it joins. */
  readonly preparation?: Step | undefined;
}

/** The exit status of `ssh` when it cannot connect or log in, or loses the connection. */
const SSH_FAILED = 255;
const COMMAND_MISSING = 127;
const SSH_OPTIONS = ["-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=20"];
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

/** Returns the step that installs the package at `path`. Throws `bad-request` unless the file is a Debian package. */
export function installationOf(path: string): Step {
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

export async function deliveriesFor(
  fleet: FleetDir,
  machines: readonly FleetHost[],
  out: string,
  isRenewed = false,
): Promise<Delivery[]> {
  const plan = fleet.read();
  const deliveries: Delivery[] = [];
  for (const machine of machines) {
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
      `${counted(machines.length, "file")} with private keys: run \`patina join FILE\` on each host, then delete them.`,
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
 * saves the undelivered bundles as files, and throws.
 */
export async function deliverOverSsh(deliveries: readonly Delivery[], { sshUser = "root" }: SshFlags): Promise<void> {
  const undelivered = new Set(deliveries);
  const failures: AppError[] = [];
  for (const delivery of deliveries) {
    const { machine, file, preparation } = delivery;
    const joining = {
      what: `joining ${machine.cluster} as ${machine.name}`,
      script: "patina join -",
      input: JSON.stringify(file),
    };
    // `runOn` returns undefined on success, so the host joins only if its preparation has not failed.
    const failure =
      (preparation && (await runOn(machine, sshUser, preparation))) ?? (await runOn(machine, sshUser, joining));
    if (failure === undefined) undelivered.delete(delivery);
    else failures.push(failure);
    if (failure !== undefined && failure.code !== "agent-unreachable") break;
  }
  const last = failures.at(-1);
  if (last === undefined) return;
  for (const delivery of undelivered) writeJoinBundle(delivery);
  const causes = failures.map(({ message }) => `\n  ${message}`).join("");
  throw new AppError(
    last.code,
    `${undelivered.size} of ${counted(deliveries.length, "agent")} did not join:${causes}`,
    {
      hint: `${last.hint ?? ""} The change is saved in the fleet directory, so \`patina fleet renew --ssh\` delivers it again. You can also run \`patina join FILE\` on each host, with the files listed above. They contain private keys, so delete them either way.`,
    },
  );
}

/**
 * Runs a step over SSH, and returns an error if it fails. The host's output goes to standard error, because scripts
 * read the list of bundles from standard output.
 */
async function runOn(
  { address }: FleetHost,
  user: string,
  { what, script, input = "" }: Step,
): Promise<AppError | undefined> {
  note(`${address}: ${what}`);
  const command = `${user === "root" ? "" : "sudo -n "}sh -c '${script}'`;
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
      hint: `Check that \`ssh ${user}@${address}\` works.`,
    });
  return new AppError("config-invalid", `${address}: ${what} failed with status ${ssh.exitCode ?? ssh.signalCode}`, {
    hint: ssh.exitCode === COMMAND_MISSING ? "Install Patina on that host." : "See the host's output above.",
  });
}
