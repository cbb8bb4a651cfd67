/**
 * Removes a host from the operator's fleet directory, and revokes its certificate. That is all that `patina fleet
 * remove` does. `patina workers remove --revoke` uses the same code, and also evicts the host from its cluster and
 * deletes its rows.
 */
import { AppError, messageOf } from "@patina/base";
import { GLOBAL_CLUSTER, useCaller } from "@patina/operator";
import { apiOf, FleetDir, type FleetHost, signersAuthorityIn } from "@patina/provisioning";
import { confirmPlan, type DestructiveFlags } from "../operations/destructive.js";
import { note } from "../output.js";
import { withEnrolled } from "./enrolled-agents.js";
import { revokedText, revokeHost } from "./revoking.js";

export async function removeHost(
  cluster: string,
  name: string,
  flags: DestructiveFlags & { dir: string; keepValid?: boolean },
): Promise<void> {
  const fleet = new FleetDir(flags.dir);
  const host = fleet.read().machines.find((each) => each.cluster === cluster && each.name === name);
  if (host === undefined) throw new AppError("row-absent", `${cluster} has no host ${name}`);
  const revoking = flags.keepValid === true ? [] : [`revoke its certificate permanently`];
  if (!(await confirmPlan(flags, [`take ${name} of ${cluster} off the list in ${flags.dir}`, ...revoking]))) return;
  await removeFromDirectory(fleet, host, flags.keepValid === true ? "keep-valid" : "revoke");
  const next = `workers remove ${cluster === GLOBAL_CLUSTER ? "NODE --global" : `${name} --region ${cluster}`}`;
  note(
    `${name} is no longer listed. Stop its agent. Unless its machines are to move to another region, then run: patina ${next}${cluster === GLOBAL_CLUSTER ? "" : "\nIf a new host runs with that name, add --former."}`,
  );
}

/**
 * Removes the host's entry. `how` says whether to revoke its certificate or keep it valid, or that the caller has
 * already revoked it.
 */
export async function removeFromDirectory(
  fleet: FleetDir,
  host: FleetHost,
  how: "revoke" | "revoked" | "keep-valid",
): Promise<void> {
  const { cluster, name } = host;
  const node = how === "keep-valid" ? undefined : fleet.nodeOf(host);
  // The revocation comes first, so that an interrupted command can be run again.
  if (node === undefined) note(`The certificate of ${name} stays valid until it expires.`);
  else if (how === "revoke") await revoke(fleet, host, node);
  const plan = fleet.read();
  fleet.write({ ...plan, machines: plan.machines.filter((each) => each.cluster !== cluster || each.name !== name) });
  if (node !== undefined) fleet.forgetKey(host);
  const wasLastRouter = cluster === GLOBAL_CLUSTER && plan.machines.filter((it) => it.cluster === cluster).length === 1;
  if (wasLastRouter && plan.regions.length === 1)
    note("The fleet has no routers now. Add one, or make it standalone as ops/guide/operate/standalone.md describes.");
  if (host.signer === true)
    note(
      `This host has the key of the signers' CA, which stays valid until you replace it: patina fleet rotate --region ${cluster}`,
    );
}

/**
 * Revokes the host's certificate. A failure is only reported, because the hosts of a lost region must be removable even
 * though no agent is left to record the revocation.
 */
async function revoke(dir: FleetDir, host: FleetHost, node: string): Promise<void> {
  const { cluster, name } = host;
  const listed = dir.agents();
  useCaller(listed, process.env);
  // A region with signers may have hosts that enrolled themselves. They are not listed, but need the revocation too.
  const isEnrolling = cluster !== GLOBAL_CLUSTER && (await signersAuthorityIn(dir.authorityDir(cluster))) !== undefined;
  try {
    const fleet = isEnrolling ? await withEnrolled(listed, cluster, apiOf(host)) : listed;
    note(revokedText(`${name} (node ${node})`, await revokeHost(fleet, cluster, node, apiOf(host))).trimEnd());
  } catch (thrown) {
    const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster} --keep-rows`;
    note(`${name} is NOT revoked in ${cluster}: ${messageOf(thrown)}`);
    note(`When an agent of this release runs there, run: patina workers remove ${node} --revoke ${where}`);
  }
}
