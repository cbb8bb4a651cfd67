/**
 * The thread that runs the membership protocol, which detects failed members with UDP probes. It is separate so that a
 * busy main thread never delays the reply to a probe, which would make this agent look dead. The class `Membership` has
 * the logic and does no I/O; this file gives it a socket and timers.
 *
 * 1. `start` opens the socket, and reports `ready` or `cannot-listen` to the main thread.
 * 2. Each datagram, timer or command then becomes an input for `step`. `perform` carries out the resulting effects: it
 *    sends datagrams, sets timers, and tells the main thread news such as the death of a member.
 * 3. Once a second, `checkMainThread` acts as a watchdog, and aborts the process if the main thread stays blocked.
 * 4. `leave` announces that this member is leaving, and exits the thread.
 */
import { parentPort, workerData } from "node:worker_threads";
import type { MemberInput } from "@patina/replication";
import { asAppError, must, Rng } from "@patina/base";
import { Membership, type MembershipEffect, type MembershipInput, type MembershipTimer } from "@patina/membership";
import { systemNow } from "@patina/system";
import { Datagrams } from "../io/datagrams.ts";
import { BlackBox } from "./black-box.ts";
import { NoticeBoard } from "./notice-board.ts";
import type { FromMembership, MembershipThreadData, ToMembership } from "./protocol.ts";
import { Refusals } from "./refusals.ts";
import { SilentSeeds } from "./silent-seeds.ts";
import { Watchdog } from "./watchdog.ts";
import { writeBlockedThreadReport } from "./wedge-record.ts";
import { SocketBacklog } from "./socket-backlog.ts";

const port = must(parentPort, "a parent thread");
const data = workerData as MembershipThreadData;

const { self, seeds, config } = data;
const membership = new Membership({ ...data, rng: new Rng(data.randomSeed) });
/** Shared memory with the main thread's heartbeat and its current work. */
const blackBox = new BlackBox(data.blackBox);
/** Shared memory with the members that the main thread has heard from, and with this thread's byte counts. */
const noticeBoard = new NoticeBoard(data.noticeBoard);
const watchdog = new Watchdog({ ...data.watchdog, everyMs: config.reconnectIntervalMs });
/** Counts rejected datagrams, and reports them in batches. */
const refusals = new Refusals((inputs) => postToMain({ kind: "inputs", inputs }));
let datagrams: Datagrams | undefined;
/** Tracks which of the configured addresses for joining have never responded. */
const silentSeeds = new SilentSeeds({
  seeds,
  self: self.address,
  resolve: (seed, use) => datagrams?.resolve(seed, use),
  onOwn: (seed) => postToMain({ kind: "inputs", inputs: [{ kind: "own-seed", seed }] }),
});
/** Delays timers until waiting datagrams are read, so that a probe does not time out with its reply in the socket. */
const backlog = new SocketBacklog();
let isWatchdogActive = true;
let lastPostedStatusJson = "";

port.on("message", onCommand);
await start();

async function start(): Promise<void> {
  try {
    datagrams = await Datagrams.open(data.address, { onDatagram, onRefused }, data.seal);
    postToMain({ kind: "ready" });
    step({ kind: "start" });
    postStatusIfChanged();
  } catch (thrown) {
    const { code, message, hint } = asAppError(thrown);
    postToMain({ kind: "cannot-listen", code, message, hint });
  }
}

function onCommand(message: ToMembership): void {
  if (message.kind === "unreachable" || message.kind === "call" || message.kind === "recheck") step(message);
  else if (message.kind === "keys") datagrams?.replaceKeys(message.keyring);
  else if (message.kind === "revoked") datagrams?.blockRevokedMembers(message.nodes);
  else if (message.kind === "round-trips") postToMain({ kind: "round-trips", byNode: membership.roundTripsMs() });
  else void leave();
}

function onDatagram(from: string, bytes: Uint8Array): void {
  backlog.noteReceived();
  noticeBoard.addTraffic(0, bytes.length);
  silentSeeds.onHeard(from);
  step({ kind: "datagram", from, bytes });
}

function onRefused(from: string, reason: string): void {
  backlog.noteReceived();
  refusals.note(from, reason);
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
        setTimeout(() => backlog.whenEmpty(() => onTimer(effect.timer)), effect.afterMs);
        break;
      case "refused":
        refusals.note(effect.from, effect.reason);
        break;
      case "outlived":
        // The cluster has seen a later start of this node, and ignores this process.
        postToMain({ kind: "event", event: effect });
        break;
      default:
        // All other effects are news for the agent in the main thread.
        inputs.push(effect);
    }
  }
  if (inputs.length > 0) postToMain({ kind: "inputs", inputs });
}

/** The `reconnect` timer fires every second, so the watchdog uses it too, and needs no wake-up of its own. */
function onTimer(timer: MembershipTimer): void {
  step({ kind: "wake", timer });
  if (timer.kind === "reconnect" && isWatchdogActive) checkMainThread();
}

function checkMainThread(): void {
  const nowMs = systemNow().monotonicMs;
  const { heartbeatOverdueMs } = blackBox;
  // `lagMs` is the part of that delay which the watchdog blames on the main thread.
  const { lagMs, isWedged } = watchdog.round(nowMs, heartbeatOverdueMs);
  step({ kind: "lag", lagMs });
  postStatusIfChanged();
  if (!isWedged) return;
  isWatchdogActive = false;
  // The main thread has been blocked for too long. Write a diagnostic file, and abort.
  void writeBlockedThreadReport(data.recordDir, lagMs, blackBox.read()).finally(() =>
    process.kill(process.pid, "SIGABRT"),
  );
}

async function leave(): Promise<void> {
  isWatchdogActive = false;
  step({ kind: "leave" });
  await datagrams?.close();
  postToMain({ kind: "left" });
  process.exit();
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
  if (text === lastPostedStatusJson) return;
  lastPostedStatusJson = text;
  postToMain({ kind: "status", ...status });
}

function postToMain(message: FromMembership): void {
  port.postMessage(message);
}
