/** A fleet's checkpoint store in a real S3 server, Ceph's gateway, and what can go wrong with it. */
import { type ObjectStore, openObjectStore } from "@patina/checkpoint";
import { CEPH_PROGRAMS, type CephServer, startCephServer } from "@patina/checkpoint/testing";
import { WrongClock } from "../sandbox/wrong-clock.ts";

export const S3_PROGRAMS = [...CEPH_PROGRAMS, "faketime"] as const;

export class S3Store {
  readonly url: string;
  /** Its objects as the server has them, to list or delete them. This and `damage` use the real time, so they fail after a long `fleet.skip`. */
  readonly objects: ObjectStore;
  /** The server refuses requests that were signed at another time, so its clock follows the fleet's. */
  readonly clock: WrongClock;
  readonly server: CephServer;

  private constructor(url: string, server: CephServer, clock: WrongClock) {
    this.url = url;
    this.objects = openObjectStore(url, { wallMs: clock.nowMs });
    this.clock = clock;
    this.server = server;
  }

  static async start(dir: string, ip: string): Promise<S3Store> {
    const clock = new WrongClock(dir);
    const server = await startCephServer({ ...clock.env, FAKETIME_NO_CACHE: "1" }, ip);
    try {
      return new S3Store(await server.newStoreUrl(), server, clock);
    } catch (thrown) {
      await server.stop();
      throw thrown;
    }
  }

  /** The server hangs: connections open, and no request is answered. */
  async freeze(): Promise<void> {
    await this.server.signal("SIGSTOP");
  }

  async thaw(): Promise<void> {
    await this.server.signal("SIGCONT");
  }

  /** Inverts the second half of each object whose key starts like this, and returns their keys. */
  async damage(prefix: string): Promise<string[]> {
    const damaged: string[] = [];
    for (const { key } of await this.objects.list(prefix)) {
      const bytes = await this.objects.get(key);
      if (bytes === undefined) continue; // An agent has pruned it.
      const wrong = bytes.map((byte, at) => (at < bytes.length >> 1 ? byte : ~byte));
      await this.objects.delete(key);
      if ((await this.objects.putIfAbsent(key, wrong)) === "created") damaged.push(key);
    }
    return damaged;
  }
}
