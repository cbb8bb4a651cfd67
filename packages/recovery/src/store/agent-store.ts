/** The checkpoint store that one agent uses, with its key. */
import { type CheckpointStore, openCheckpointStore, readKeyRing } from "@patina/checkpoint";
import { newBytes, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import type { CheckpointConfig } from "../config.js";
import { StoreWatch } from "./store-watch.js";

export class AgentStore {
  readonly objects: CheckpointStore;
  readonly watch: StoreWatch;
  readonly location: { readonly store: string; readonly keyFile: string | undefined };

  private constructor(objects: CheckpointStore, location: AgentStore["location"], log: Logger) {
    this.objects = objects;
    this.location = location;
    this.watch = new StoreWatch(objects, log);
  }

  /** Makes no request. Later ones do not wait for a store that is down: callers want an answer, and the next delta is seconds away. */
  static async open({ store, key_file: keyFile }: CheckpointConfig, log: Logger): Promise<AgentStore> {
    const objects = await openCheckpointStore(store, {
      wallMs: () => systemNow().wallMs,
      keyFile,
      readsKeyLater: true,
      entropy: newBytes,
      s3Limits: { outageMs: 0 },
      onKeyChanged: () => opened.watch.doubt(),
    });
    const opened: AgentStore = new AgentStore(objects, { store, keyFile }, log);
    return opened;
  }

  /** The ids of the keys that a restart would have. None without a readable key file. */
  async keyIds(): Promise<string[]> {
    const { keyFile } = this.location;
    const ring = keyFile === undefined ? undefined : await readKeyRing(keyFile).catch(() => undefined);
    return ring?.keys.map(({ id }) => id) ?? [];
  }
}
