/**
 * Delivers join bundles for commands such as `patina fleet add` and `patina fleet renew`. By default, bundles are saved
 * as files for the operator to copy. With `--ssh`, each bundle is piped directly to `patina join` on its host.
 */
import { join } from "node:path";
import { AppError } from "@patina/base";
import { type FleetDir, type FleetHost, type JoinBundle, joinBundleFor } from "@patina/provisioning";
import { writeSecret } from "@patina/system";
import { pc } from "../../colours.ts";
import { counted, note } from "../../output.ts";
import { admitToDelivery } from "./revoked-neighbour.ts";
import { runOverSsh, type Step } from "./ssh.ts";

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
