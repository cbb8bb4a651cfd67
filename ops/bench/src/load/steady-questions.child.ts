/** The process that asks at a fixed rate. It never waits for an answer before the next question, and asks no question twice. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { Agent, get } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { must } from "@patina/base";
import { machineNs, parseAddress } from "@patina/system";
import type { Latencies, Questions } from "./steady-questions.ts";

const PER_SECOND = { dns: 500, http: 200 };
/** The first answers for an app are slower, and so is this process at first. */
const WARM_UP_MS = 2000;
/** The time after which glibc's resolver gives up. */
const LOST_AFTER_MS = 5000;
const CONNECTIONS = 256;

const [{ dns, http, isEcho = false, dnsPerSecond = PER_SECOND.dns, warmUpMs = WARM_UP_MS }] = (await once(
  process,
  "message",
)) as [Questions];
process.once("disconnect", () => process.exit());
const nowMs = (): number => Number(machineNs()) / 1e6;
const latencies: Latencies = { dns: [], http: [] };
let [countsFromMs, open] = [Infinity, 0];

/** Returns the function that notes the answer. Until then the question counts as lost. */
function begin(kind: keyof Latencies, plannedMs: number): (isRight: boolean) => void {
  if (plannedMs < countsFromMs) return () => undefined;
  const at = latencies[kind].push(Infinity) - 1;
  open++;
  return (isRight) => {
    const tookMs = nowMs() - plannedMs;
    if (isRight && tookMs <= LOST_AFTER_MS) latencies[kind][at] = tookMs;
    open--;
  };
}

/** One question for an A record, with the id 0. */
function queryFor(name: string): Buffer {
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  return Buffer.from([0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, 1, 0, 1]);
}

async function dnsAsker(): Promise<(plannedMs: number) => void> {
  const [socket, queries, waiting] = [
    createSocket("udp4"),
    dns.names.map(queryFor),
    new Map<number, (isRight: boolean) => void>(),
  ];
  const { host, port } = parseAddress(dns.address);
  socket.connect(port, host);
  await once(socket, "connect");
  socket.setRecvBufferSize(4 << 20); // The answers after a stall come all at once.
  socket.on("error", () => undefined);
  socket.on("message", (reply) => {
    const [id, records] = [reply.readUInt16BE(0), reply.readUInt16BE(6)];
    waiting.get(id)?.(isEcho || records > 0);
    waiting.delete(id);
  });
  let asked = 0;
  return (plannedMs) => {
    const [query, id] = [Buffer.from(must(queries[asked % queries.length], "a name")), asked++ & 0xffff];
    query.writeUInt16BE(id);
    waiting.set(id, begin("dns", plannedMs));
    socket.send(query);
  };
}

function httpAsker({ url, paths }: NonNullable<Questions["http"]>): (plannedMs: number) => void {
  const [agent, { hostname, port }] = [new Agent({ keepAlive: true, maxSockets: CONNECTIONS }), new URL(url)];
  let asked = 0;
  return (plannedMs) => {
    const answered = begin("http", plannedMs);
    const request = get({ agent, hostname, port, path: paths[asked++ % paths.length] }, (response) => {
      response.resume().once("end", () => answered(response.statusCode === 200));
    });
    request.once("error", () => answered(false));
  };
}

function atRate(perSecond: number, ask: (plannedMs: number) => void): Worker {
  return new Worker(new URL("./metronome.worker.ts", import.meta.url), { workerData: perSecond }).on("message", ask);
}

const metronomes = [
  atRate(dnsPerSecond, await dnsAsker()),
  ...(http ? [atRate(PER_SECOND.http, httpAsker(http))] : []),
];
await delay(warmUpMs);
countsFromMs = nowMs();
process.send?.("asking");
await once(process, "message");
await Promise.all(metronomes.map(async (it) => it.terminate()));
const isAwaited = (untilMs: number): boolean => open > 0 && nowMs() < untilMs;
for (const untilMs = nowMs() + LOST_AFTER_MS; isAwaited(untilMs);) await delay(10);
process.send?.(latencies);
