/** What a busy region of three real agents asks of its store, counted by a small S3 server, and extended to a month at AWS's list prices. */
import { setTimeout as delay } from "node:timers/promises";
import { type Exchange, ImitatedProvider } from "@patina/checkpoint/testing";
import { Fleet } from "@patina/testkit";
import { figure } from "../report.ts";
import type { Suite } from "./suite.ts";

const MONTH_SECONDS = 30 * 86_400;
/** Lets the first base and its test restore pass, which come only once a day. */
const WARMING_SECONDS = 30;
const DOLLARS_A_MILLION: Readonly<Record<Exchange["method"], number>> = {
  PUT: 5,
  LIST: 5,
  GET: 0.4,
  HEAD: 0.4,
  DELETE: 0,
};

export const storeBillSuite: Suite = async ({ isQuick }) => {
  const seconds = isQuick ? 60 : 600;
  const provider = await ImitatedProvider.start();
  const settings = ({ role }: { readonly role: string }) => (role === "global" ? { checkpoint: undefined } : {});
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 3 }, checkpoints: provider.url, settings });
  try {
    for (let second = -WARMING_SECONDS; second < seconds; second++) {
      if (second === 0) provider.exchanges.length = 0;
      const write = `REPLACE INTO machines (id, app, worker, cpus) VALUES ('busy', 'busy', 'iad-1', ${second})`;
      await Promise.all([fleet.client("iad-1").transact([write]), delay(1000)]);
    }
    const monthly = (name: string, unit: string, valueOf: (it: Exchange) => number) => {
      const sum = provider.exchanges.reduce((all, it) => all + valueOf(it), 0);
      return figure({ name: `a month: ${name}`, unit, values: [(sum * MONTH_SECONDS) / seconds] });
    };
    return [
      monthly("writes and lists", "million", ({ method }) => Number(method === "PUT" || method === "LIST") / 1e6),
      monthly("reads", "million", ({ method }) => Number(method === "GET" || method === "HEAD") / 1e6),
      monthly("bytes read", "GB", ({ bytes }) => bytes / 1e9),
      monthly("price of the requests", "$", ({ method }) => DOLLARS_A_MILLION[method] / 1e6),
    ];
  } finally {
    await fleet.stop();
    provider.stop();
  }
};
