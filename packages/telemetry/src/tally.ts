/**
 * A cheap Prometheus counter with one label, for events that happen thousands of times a second. The metrics library
 * validates and hashes the label on every increment, so this class counts in a plain map, and passes on the totals at
 * each scrape.
 */
import { Counter, type Registry } from "@prometheus-io/client";

export class Tally {
  readonly #unscraped = new Map<string, number>();

  constructor(registry: Registry, name: string, help: string, label: string) {
    const unscraped = this.#unscraped;
    new Counter({
      name,
      help,
      labelNames: [label],
      registers: [registry],
      collect() {
        for (const [value, count] of unscraped) this.inc({ [label]: value }, count);
        unscraped.clear();
      },
    });
  }

  add(value: string, count = 1): void {
    this.#unscraped.set(value, (this.#unscraped.get(value) ?? 0) + count);
  }
}
