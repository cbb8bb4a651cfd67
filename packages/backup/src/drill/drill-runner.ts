/**
 * Runs an agent's test restores ("drills") one at a time, each in a child process so that the agent stays responsive.
 * A drill restores a checkpoint (backup) beside the agent's data directory, `nodeDir`. This file also deletes the
 * copies that interrupted drills leave there.
 */
import { readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Proof } from "@patina/checkpoint";
import { OneShotProcess } from "@patina/system";
import type { StoreLocation } from "../store/store-setting.ts";
import type { Drill } from "./drill.ts";

/** Includes the store's location, since each process opens the object store itself. */
export type DrillRequest = Omit<Drill, "objects" | "monotonicMs"> & StoreLocation;
type Settings = Omit<Drill, "objects" | "monotonicMs" | "which">;

export class DrillRunner {
  readonly #settings: Settings;
  /**
   * The store's URL and key file. The object is updated when the fleet moves to another store, so it is read for each
   * run.
   */
  readonly #location: StoreLocation;
  readonly #worker = new OneShotProcess<DrillRequest>(new URL("./drill.worker.ts", import.meta.url), "drilling", {
    cleanUp: async () => removeLeftovers(this.#settings.nodeDir),
  });

  constructor(settings: Settings, location: StoreLocation) {
    this.#location = location;
    this.#settings = settings;
  }

  /**
   * Tests the checkpoint `which` (an id, a time or `latest`), and returns the record of its success. Throws `too-many`
   * when the queue is full, and the error of a failed restore.
   */
  async run(which: string): Promise<Proof> {
    return (await this.#worker.run({ ...this.#location, ...this.#settings, which })) as Proof;
  }

  async close(): Promise<void> {
    await this.#worker.close();
    await removeLeftovers(this.#settings.nodeDir);
  }
}

/**
 * Deletes the temporary directories of interrupted test restores, which can be as large as the database. Call it only
 * while no test restore is running.
 */
export async function removeLeftovers(nodeDir: string): Promise<void> {
  const namePrefix = `${basename(nodeDir)}.drill-`;
  for (const name of await readdir(dirname(nodeDir))) {
    if (name.startsWith(namePrefix)) await rm(join(dirname(nodeDir), name), { recursive: true, force: true });
  }
}
