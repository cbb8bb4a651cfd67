/**
 * Each signer leaves its URL in a replicated record, so hosts learn of it from their region and not only from other signers. A record is
 * a hint: a host checks the certificate at that URL.
 */
import type { RowWrite } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { hostId } from "@patina/security";
import { ACCESS_RECORDS, recordDeletion, recordRow, recordsById } from "@patina/database";
import { everySecondsAlone } from "@patina/system";

const SIGNER = ACCESS_RECORDS.signer;
const LOOK_EVERY_SECONDS = 2;

/** The URLs of the signers that this agent takes for running. */
export function runningSigners(daemon: Daemon): string[] {
  const { store, access, config } = daemon;
  const running = new Set(daemon.members().flatMap(({ nodeId, state }) => (state === "alive" ? nodeId : [])));
  return [...recordsById(store, SIGNER)].flatMap(([node, { url }]) =>
    running.has(node) && !access.revocations.has(hostId(config.cluster.name, node)) ? url : [],
  );
}

/** Keeps this signer's record, also after a restore, until the agent stops. */
export function announceSigner(daemon: Daemon): void {
  if (SIGNER.details.decode(SIGNER.details.encode({ url: daemon.apiUrl })) === undefined) return;
  const look = async (): Promise<void> => {
    const rows = daemon.hasSynced ? announcing(daemon) : [];
    const outcome = rows.length === 0 ? undefined : await daemon.write({ kind: "rows", rows });
    if (outcome?.ok === false) throw outcome.error;
  };
  const onError = (err: unknown): void => daemon.log.debug({ err }, "cannot tell the region of this signer yet");
  daemon.onStop(everySecondsAlone(LOOK_EVERY_SECONDS, async () => look().catch(onError)));
}

/** The records of evicted signers go only when one writes its own, so that two signers never undo each other's writes for long. */
function announcing({ store, nodeId, apiUrl }: Daemon): RowWrite[] {
  const records = recordsById(store, SIGNER);
  if (records.get(nodeId)?.url === apiUrl) return [];
  const members = new Set([nodeId, ...store.members.roster()]);
  const gone = [...records.keys()].filter((node) => !members.has(node));
  return [...gone.map((node) => recordDeletion(SIGNER, [node])), recordRow(SIGNER, [nodeId], { url: apiUrl })];
}
