/** The year's checkpoint store: Ceph's S3 gateway, with a clock that follows the fleet's skips. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isInstalled } from "@patina/base/testing";
import { CEPH_PROGRAMS, type CephServer, startCephServer } from "@patina/checkpoint/testing";
import { isFakeTimeInstalled, WrongClock } from "@patina/testkit";

export class Store {
  readonly url: string;
  readonly #ceph: CephServer;
  readonly #clock: WrongClock;
  readonly #dir: string;

  private constructor(url: string, ceph: CephServer, clock: WrongClock, dir: string) {
    this.url = url;
    this.#ceph = ceph;
    this.#clock = clock;
    this.#dir = dir;
  }

  /** Undefined without Ceph or libfaketime. */
  static async start(): Promise<Store | undefined> {
    if (!isFakeTimeInstalled() || !CEPH_PROGRAMS.every(isInstalled)) return undefined;
    const dir = mkdtempSync(join(tmpdir(), "patina-store-"));
    const clock = new WrongClock(dir);
    const ceph = await startCephServer({ ...clock.env, FAKETIME_NO_CACHE: "1" });
    return new Store(await ceph.newStoreUrl(), ceph, clock, dir);
  }

  setDaysAgo(days: number): void {
    this.#clock.set(-days * 86_400_000);
  }

  async freeze(): Promise<void> {
    await this.#ceph.signal("SIGSTOP");
  }

  async thaw(): Promise<void> {
    await this.#ceph.signal("SIGCONT");
  }

  async stop(): Promise<void> {
    await this.#ceph.stop();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
