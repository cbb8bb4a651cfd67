/** A client that follows an app's SRV records, without checks or retries. It keeps its list while lookups fail. */
import { NODATA, NOTFOUND, Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Rng } from "@patina/base";
import type { HostOrder } from "./order.ts";

const LOOK_UP_EVERY_MS = 1000;

interface Listed {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly weight: number;
}

export class PlainDns {
  readonly #rng = new Rng(process.pid);
  #list: readonly Listed[] = [];

  async follow({ serversFile, name }: HostOrder["dns"]): Promise<never> {
    for (;;) {
      const resolver = new Resolver({ timeout: LOOK_UP_EVERY_MS, tries: 1 }); // A new one has no cached answer.
      resolver.setServers(readFileSync(serversFile, "utf8").split("\n"));
      this.#list = await this.#lookUp(resolver, name).catch(() => this.#list);
      await delay(LOOK_UP_EVERY_MS);
    }
  }

  /** At random, by the records' weights. */
  pick(): { host: string; port: number } {
    let left = this.#rng.float() * this.#list.reduce((sum, { weight }) => sum + weight, 0);
    const picked = this.#list.find(({ weight }) => (left -= weight) <= 0);
    if (picked === undefined) throw new Error("the DNS lists no machine");
    return { host: picked.host, port: picked.port };
  }

  async #lookUp(resolver: Resolver, app: string): Promise<Listed[]> {
    const records = await resolver.resolveSrv(app).catch((thrown: unknown) => {
      const { code } = thrown as NodeJS.ErrnoException;
      if (code !== NODATA && code !== NOTFOUND) throw thrown;
      return [];
    });
    const first = Math.min(...records.map(({ priority }) => priority));
    const preferred = records.filter(({ priority }) => priority === first);
    return Promise.all(
      preferred.map(async ({ name, port, weight }) => {
        const known = this.#list.find((it) => it.name === name)?.host;
        return { name, port, weight, host: known ?? (await resolver.resolve4(name))[0] ?? name };
      }),
    );
  }
}
