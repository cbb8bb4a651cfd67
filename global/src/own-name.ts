/** Records this router's name in the global tier, so that commands and the page can name it even while it is down. */
import type { Daemon } from "@patina/daemon";
import { WORKERS_TABLE_NAME } from "@patina/database";
import { everySeconds, type Stop } from "@patina/system";

/**
 * A replacement takes the name from its predecessor, which is then known by its node id. The name is written at most once after each start,
 * so two running routers with one name do not keep taking it from each other.
 */
export function recordOwnName(daemon: Daemon): Stop {
  const { store, nodeId, config, log } = daemon;
  let isDue = true;
  const record = async (): Promise<void> => {
    if (!isDue || config.worker === undefined || !daemon.hasSynced) return;
    isDue = false;
    const others = store.workers.nodesNamed(config.worker).filter((node) => node !== nodeId);
    const rows = [
      ...store.workers.naming(nodeId, config.worker),
      ...others.map((node) => ({ table: WORKERS_TABLE_NAME, values: { node }, deleted: true })),
    ];
    if (rows.length === 0) return;
    const outcome = await daemon.write({ kind: "rows", rows });
    if (!outcome.ok) throw outcome.error;
  };
  const attempt = (): void =>
    void record().catch((err: unknown) => {
      isDue = true;
      log.debug({ err }, "cannot record this router's name yet");
    });
  attempt();
  return everySeconds(1, attempt);
}
