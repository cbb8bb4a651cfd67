/**
 * The thread that runs the membership protocol, which detects failed members with UDP probes. It is separate so that a
 * busy main thread never delays the reply to a probe, which would make this agent look dead. The class `Membership` has
 * the logic; this file gives it a socket and timers, and sends its results to the main thread (`thread.ts`). The thread
 * is also the main thread's watchdog, and aborts the process if that thread stays blocked.
 */
import { parentPort, workerData } from "node:worker_threads";
import type { MemberInput } from "@patina/replication";
import { asAppError, must, Rng } from "@patina/base";
import { Membership, type MembershipEffect, type MembershipInput, type MembershipTimer } from "@patina/membership";
import { systemNow } from "@patina/system";
import { Datagrams } from "../io/datagrams.js";
import { BlackBox } from "./black-box.js";
import { NoticeBoard } from "./notice-board.js";
import type { FromMembership, MembershipThreadData, ToMembership } from "./protocol.js";
import { Refusals } from "./refusals.js";
import { SilentSeeds } from "./silent-seeds.js";
import { Watchdog } from "./watchdog.js";
import { recordWedge } from "./wedge-record.js";

const port = must(parentPort, "a parent thread");
const data = workerData as MembershipThreadData;
/**
 * The most event-loop iterations for which a timer waits until the socket is empty. One iteration reads up to 32
 * datagrams.
 */
const DRAIN_TURNS_MAX = 64;

const { cluster, self, seeds, remembered, config } = data;
const membership = new Membership({ cluster, self, seeds, remembered, config, rng: new Rng(data.randomSeed) });
const blackBox = new BlackBox(data.blackBox);
const noticeBoard = new NoticeBoard(data.noticeBoard);
const watchdog = new Watchdog({ ...data.watchdog, everyMs: config.reconnectIntervalMs });
const refusals = new Refusals((inputs) => postToMain({ kind: "inputs", inputs }));
let datagrams: Datagrams | undefined;
const silentSeeds = new SilentSeeds({
  seeds,
  self: self.address,
  resolve: (seed, use) => datagrams?.resolve(seed, use),
  onOwn: (seed) => postToMain({ kind: "inputs", inputs: [{ kind: "own-seed", seed }] }),
});
let receivedCount = 0;
let isWatchdogActive = true;
let postedStatus = "";

function postToMain(message: FromMembership): void {
  port.postMessage(message);
}

/** Handles one input, after passing on the signs of life that the main thread has noted since the last step. */
function step(input: MembershipInput): void {
  for (const node of noticeBoard.takeHeard()) perform(membership.handle({ kind: "heard", node }, systemNow()));
  perform(membership.handle(input, systemNow()));
}

function perform(effects: readonly MembershipEffect[]): void {
  const inputs: MemberInput[] = [];
  for (const effect of effects) {
    switch (effect.kind) {
      case "datagram":
        noticeBoard.addTraffic(effect.bytes.length, 0);
        datagrams?.send(effect.to, effect.bytes);
        break;
      case "wake":
        setTimeout(() => whenSocketEmpty(() => onTimer(effect.timer)), effect.afterMs);
        break;
      case "refused":
        refusals.note(effect.from, effect.reason);
        break;
      case "outlived":
        postToMain({ kind: "event", event: effect });
        break;
      default:
        // All other effects are news for the agent in the main thread.
        inputs.push(effect);
    }
  }
  if (inputs.length > 0) postToMain({ kind: "inputs", inputs });
}

/**
 * Runs `work` once the datagrams that have already arrived are handled. Node runs timers before it reads sockets, so a
 * probe could otherwise time out although its reply is waiting in the socket.
 */
function whenSocketEmpty(work: () => void, turns = DRAIN_TURNS_MAX): void {
  // The socket is empty if no datagram arrives during one iteration of the event loop.
  const before = receivedCount;
  setImmediate(() => (receivedCount === before || turns === 0 ? work() : whenSocketEmpty(work, turns - 1)));
}

function postStatusIfChanged(): void {
  silentSeeds.resolveAll();
  const { list } = silentSeeds;
  const status = {
    self: membership.self(),
    localHealth: membership.localHealth,
    silentSeeds: list,
    unheard: membership.unheard(),
  };
  const text = JSON.stringify(status);
  if (text === postedStatus) return;
  postedStatus = text;
  postToMain({ kind: "status", ...status });
}

/** The `reconnect` timer fires every second, so the watchdog uses it too, and needs no wake-up of its own. */
function onTimer(timer: MembershipTimer): void {
  step({ kind: "wake", timer });
  if (timer.kind === "reconnect" && isWatchdogActive) checkMainThread();
}

function checkMainThread(): void {
  const { lagMs, isWedged } = watchdog.round(systemNow().monotonicMs, blackBox.silentMs);
  step({ kind: "lag", lagMs });
  postStatusIfChanged();
  if (!isWedged) return;
  isWatchdogActive = false;
  void recordWedge(data.recordDir, lagMs, blackBox.read()).finally(() => process.kill(process.pid, "SIGABRT"));
}

async function leave(): Promise<void> {
  isWatchdogActive = false;
  step({ kind: "leave" });
  await datagrams?.close();
  postToMain({ kind: "left" });
  process.exit();
}

port.on("message", (message: ToMembership) => {
  if (message.kind === "unreachable" || message.kind === "call") step(message);
  else if (message.kind === "keys") datagrams?.replaceKeys(message.keyring);
  else if (message.kind === "revoked") datagrams?.shutOut(message.nodes);
  else if (message.kind === "round-trips") postToMain({ kind: "round-trips", byNode: membership.roundTripsMs() });
  else void leave();
});

try {
  const onDatagram = (from: string, bytes: Uint8Array): void => {
    receivedCount++;
    noticeBoard.addTraffic(0, bytes.length);
    silentSeeds.onHeard(from);
    step({ kind: "datagram", from, bytes });
  };
  const onRefused = (from: string, reason: string): void => {
    receivedCount++; // Rejected datagrams count too, because `whenSocketEmpty` uses this counter.
    refusals.note(from, reason);
  };
  datagrams = await Datagrams.open(data.address, { onDatagram, onRefused }, data.seal);
  postToMain({ kind: "ready" });
  step({ kind: "start" });
  postStatusIfChanged();
} catch (thrown) {
  const { code, message, hint } = asAppError(thrown);
  postToMain({ kind: "cannot-listen", code, message, hint });
}
