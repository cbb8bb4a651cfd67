/**
 * Defines the findings (health warnings) that arise when a host is replaced or returns. For example, a new host that
 * is named `iad-2` may find the old `iad-2` still running, or inherit its machine rows or its drain. The daemon calls
 * each function passed to `watchFinding` every second. It returns the finding's text, or undefined if all is well.
 */
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import { type OwnName, REPLACED } from "./own-name.js";
import type { OwnRemovalHandler } from "./own-return.js";
import { joinNames } from "./finding-names.js";

/** An inherited drain is reported only after this time, so that a script which re-images the host can end it first. */
const INHERITED_MS_MAX = 3_600_000;

export function watchOwnHostFindings(
  daemon: HostAgent,
  availability: MachineAvailability,
  ownName: OwnName,
  removalHandler: OwnRemovalHandler,
): void {
  const { worker } = daemon.database.owners.self;
  const name = shellWord(worker);
  daemon.watchFinding("duplicate-worker", () => {
    const { nameConflict, runningDuplicates: others } = ownName;
    // `removed-worker` already reports a host that has been replaced.
    if (nameConflict?.message === REPLACED) return undefined;
    // Of two hosts with one name, only the newer has a `nameConflict`. The older keeps the name, and reports the newer.
    if (nameConflict !== undefined) return `${nameConflict.message}. ${nameConflict.hint}`;
    return others.length === 0
      ? undefined
      : `node ${joinNames(others, " and ")} also runs with the name ${name}. Stop one host, or give its worker another name`;
  });
  daemon.watchFinding("waiting-machines", () => {
    // A former host's machines are "waiting" until this host adopts them or they are deleted. If that host was removed
    // automatically, they need no warning, because their rows will be deleted automatically too.
    const ids = availability.formerHosts
      .leftBehindMachines(worker)
      .flatMap(({ id, isAutoRemoved }) => (isAutoRemoved ? [] : id));
    return ids.length === 0 || ownName.nameConflict !== undefined
      ? undefined
      : `machines of a former host with this worker's name get no traffic: ${joinNames(ids, ", ")}. If they run here, write them again, or run \`patina workers resume ${name} --adopt\`. Otherwise, delete them with \`patina workers remove ${name} --former\``;
  });
  daemon.watchFinding("inherited-drain", () => {
    // `orders` has the name's administrative records: when it was drained, and when each host got it (`tenure`).
    const orders = daemon.database.orders.of(worker);
    const tenure = orders[`tenure/${daemon.nodeId}`];
    if (orders.drain === undefined || tenure === undefined) return undefined;
    const isInherited = orders.drain.atMs < tenure.atMs;
    return isInherited && daemon.now().wallMs - tenure.atMs > INHERITED_MS_MAX
      ? `the name ${name} was drained before this host got it, so its machines get no traffic. End the drain with \`patina workers resume ${name}\`, or drain the worker again to confirm it`
      : undefined;
  });
  // If the region deleted this worker's rows while the host was away, `removalHandler` tries to write them again.
  daemon.watchFinding(
    "dropped-rows",
    () =>
      removalHandler.failure &&
      `the region has dropped rows of this worker in its absence, and they cannot be written again yet: ${removalHandler.failure}`,
  );
}
