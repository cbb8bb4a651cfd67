/** All clients of a fault test: they write while faults happen, and check their histories afterwards. */
import { setTimeout as delay } from "node:timers/promises";
import type { Rng } from "@patina/base";
import type { History } from "../history.ts";
import type { Region } from "../agents.ts";
import type { Client } from "./client.ts";
import { ConditionalClient } from "./conditional.ts";
import { DeleteClient } from "./deletes.ts";
import { Follower } from "./follower.ts";
import { PlacementClient } from "./placement.ts";
import { RegisterClient } from "./registers.ts";
import { SetClient } from "./set.ts";
import { Watcher } from "./watcher.ts";

const FOLLOWERS_PER_AGENT = 2;
/** Apps whose machines change all the time. */
const WATCHED = ["register", "conditional"];
/** A client that waits for this many answers sends nothing until one arrives, since agents may stand still for seconds. */
const STEPS_AT_ONCE_MAX = 60;

export class Clients {
  readonly writers: readonly Client[];
  readonly registers: RegisterClient;
  readonly followers: readonly Follower[];
  readonly watchers: readonly Watcher[];

  constructor(region: Region, history: History, rng: Rng) {
    this.registers = new RegisterClient(region, history, rng.fork());
    this.writers = [
      new SetClient(region, history, rng.fork()),
      this.registers,
      new ConditionalClient(region, history, rng.fork()),
      new DeleteClient(region, history, rng.fork()),
      new PlacementClient(region, history, rng.fork()),
    ];
    this.followers = region.agents.flatMap((agent) =>
      Array.from({ length: FOLLOWERS_PER_AGENT }, () => new Follower(agent, rng.fork())),
    );
    this.watchers = region.routers.flatMap((router) => WATCHED.map((app) => new Watcher(router, app, rng.fork())));
  }

  /** Begins to follow and to watch. */
  startReading(): void {
    for (const reader of [...this.followers, ...this.watchers]) reader.start();
  }

  async endReading(): Promise<void> {
    await Promise.all([...this.followers, ...this.watchers].map(async (reader) => reader.end()));
  }

  /** Writes until `during` has ended, and all answers have arrived. */
  async writeDuring<T>(during: () => Promise<T>): Promise<T> {
    const over = { isOver: false };
    const writing = this.writers.map(async (client) => keepStepping(client, over));
    try {
      return await during();
    } finally {
      over.isOver = true;
      await Promise.all(writing);
    }
  }
}

async function keepStepping(client: Client, over: { readonly isOver: boolean }): Promise<void> {
  const running = new Set<Promise<void>>();
  while (!over.isOver) {
    if (running.size < STEPS_AT_ONCE_MAX) {
      const step: Promise<void> = client.step().finally(() => running.delete(step));
      running.add(step);
    }
    await delay(1000 / client.perSecond);
  }
  await Promise.all(running);
}
