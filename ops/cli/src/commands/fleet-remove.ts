/** `patina fleet remove`: takes a host off the operator's list, and shuts it out. */
import { AppError, messageOf } from "@patina/base";
import { GLOBAL_CLUSTER, useCaller } from "@patina/fleet";
import { apiOf, FleetDir, type Machine } from "@patina/provisioning";
import { note } from "../output.js";
import { revokedText, revokeHost } from "./revoking.js";

export async function removeMachine(
  cluster: string,
  name: string,
  flags: { dir: string; keepValid?: boolean },
): Promise<void> {
  const fleet = new FleetDir(flags.dir);
  const find = (each: Machine): boolean => each.cluster === cluster && each.name === name;
  const machine = fleet.read().machines.find(find);
  if (machine === undefined) throw new AppError("row-absent", `${cluster} has no host ${name}`);
  const node = flags.keepValid === true ? undefined : fleet.nodeOf(machine);
  // The revocation comes first, so that an interrupted command can be run again.
  if (node === undefined) note(`The certificate of ${name} stays valid until it expires.`);
  else await revoke(fleet, machine, node);
  const plan = fleet.read();
  fleet.write({ ...plan, machines: plan.machines.filter((each) => !find(each)) });
  if (node !== undefined) fleet.forgetKey(machine);
  const next =
    cluster === GLOBAL_CLUSTER ? "members evict NODE --global" : `workers remove ${name} --region ${cluster}`;
  note(`${name} is no longer listed. Stop its agent, then run: patina ${next}`);
  if (machine.signer === true)
    note(
      `It has the key of the signers' authority, which counts until you replace it: patina fleet rotate --region ${cluster}`,
    );
}

/** A region that is lost has no agent to tell, and its hosts still have to leave the list. */
async function revoke(dir: FleetDir, machine: Machine, node: string): Promise<void> {
  const { cluster, name } = machine;
  const fleet = dir.agents();
  useCaller(fleet, process.env);
  try {
    note(revokedText(`${name} (node ${node})`, await revokeHost(fleet, cluster, node, apiOf(machine))).trimEnd());
  } catch (thrown) {
    const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
    note(`${name} is NOT revoked in ${cluster}: ${messageOf(thrown)}`);
    note(`When an agent of this release runs there, run: patina revoke host ${node} ${where}`);
  }
}
