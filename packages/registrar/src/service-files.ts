/** Reads services from the TOML and JSON files of a directory. Consul's own JSON files work unchanged. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { parseService, type Service } from "@patina/consul-protocol";
import { readTextFile } from "@patina/system";
import { parse as parseToml } from "smol-toml";
import type { Listing, Source } from "./registrar.js";

/** Reading again also notices a directory or a link that was replaced, which a watch of the file system does not. */
const LOOK_EVERY_MS = 1000;

export class ServiceFiles implements Source {
  readonly #dir: string;
  /** By file. A file with a mistake keeps its last good services. */
  #good = new Map<string, readonly Service[] | undefined>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  async list(): Promise<Listing> {
    const problems: string[] = [];
    const paths = readdirSync(this.#dir)
      .filter((name) => /^[^.].*\.(toml|json)$/i.test(name))
      .sort()
      .map((name) => join(this.#dir, name));
    this.#good = new Map(
      paths.map((path) => {
        try {
          return [path, servicesIn(path)];
        } catch (thrown) {
          problems.push(`${path} is ignored, and its rows stay: ${messageOf(thrown)}`);
          return [path, this.#good.get(path)];
        }
      }),
    );
    const services = new Map<string, Service>();
    for (const [path, some = []] of this.#good) {
      for (const service of some) {
        if (services.has(service.id))
          problems.push(`${path}: an earlier service has the id ${service.id}: give this one its own`);
        else services.set(service.id, service);
      }
    }
    return { services: [...services.values()], problems, isWhole: ![...this.#good.values()].includes(undefined) };
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    for (let before = ""; !signal.aborted; await delay(LOOK_EVERY_MS, undefined, { signal }).catch(() => undefined)) {
      const now = JSON.stringify(await this.list().catch(messageOf));
      if (now !== before) onChanged();
      before = now;
    }
  }
}

function servicesIn(path: string): Service[] {
  const text = readTextFile(path, { code: "config-invalid", hint: "Save it as UTF-8." });
  const document = (/\.toml$/i.test(path) ? parseToml(text) : JSON.parse(text)) as {
    service?: unknown;
    services?: unknown;
  };
  return [document.services ?? document.service ?? document].flat().map(parseService);
}
