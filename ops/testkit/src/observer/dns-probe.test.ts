/** The probe collects many replies into one answer, and must not mix those from before and after a region's loss. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { decode, encode } from "dns-packet";
import { expect, onTestFinished, test } from "vitest";
import type { Host } from "../fleet/host.ts";
import type { Machine } from "../fleet/machines.ts";
import { askDns } from "./dns-probe.ts";

const [FRA, IAD_1, IAD_2] = ["10.0.1.1", "10.0.2.1", "10.0.2.2"];
const RUNNING = [FRA, IAD_1, IAD_2].map((ip) => ({ ip, worker: { cluster: ip === FRA ? "fra" : "iad" } }) as Machine);

/** Asks a server that sends these replies in order, and then repeats the last one. */
async function collect(replies: readonly (readonly string[])[]): Promise<string[]> {
  let sent = 0;
  const server = createSocket("udp4", (query, { port, address }) => {
    const { id, questions = [] } = decode(query);
    const name = questions[0]?.name ?? "";
    const ips = replies[Math.min(sent++, replies.length - 1)] ?? [];
    const answers = ips.map((data) => ({ type: "A" as const, name, data }));
    server.send(encode({ type: "response", id, questions, answers }), port, address);
  });
  await once(server.bind(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const host = { dns: `127.0.0.1:${server.address().port}` } as Host;
  const ask = askDns({ host, app: "web", token: "", answerWithinMs: 20_000, over: new AbortController().signal });
  return (await ask(RUNNING)).endpoints.toSorted();
}

test("a region that is lost during a collection is left out completely", async () => {
  expect(await collect([[FRA, IAD_1], [FRA]])).toEqual([FRA]);
});

test("a region that returns in the last reply is collected completely", async () => {
  const withoutIad = Array.from({ length: 2 * RUNNING.length }, () => [FRA]);
  expect(await collect([...withoutIad, [FRA, IAD_1], [FRA, IAD_2]])).toEqual([FRA, IAD_1, IAD_2]);
});

test("a machine that its region's replies never have stays missing", async () => {
  expect(await collect([[FRA, IAD_1]])).toEqual([FRA, IAD_1]);
});
