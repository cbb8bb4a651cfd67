/**
 * Writes a diagnostic file when the main thread is blocked ("wedged"), just before the watchdog aborts the process. It
 * runs in the membership thread. The file records the main thread's last input, and the last row that it merged. If
 * the main thread is blocked in JavaScript, the file also has its stack.
 */
import { mkdirSync, readdirSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { Session } from "node:inspector";
import { join } from "node:path";
import { decodeFrame, defaultGossipConfig } from "@patina/gossip";
import { messageOf } from "@patina/base";
import { decodeKey } from "@patina/database/threads";
import { systemNow } from "@patina/system";
import type { LastActivity } from "./black-box.ts";

const RECORDS_KEPT = 8;
const STACK_FRAMES_MAX = 64;
/** How long to wait for the main thread to stop at its next statement, which never happens inside SQLite. */
const PAUSE_WITHIN_MS = 2000;
const KEY_BYTES_MAX = 1 << 20;

interface CallFrame {
  readonly functionName: string;
  readonly location: { readonly scriptId: string; readonly lineNumber: number };
}

/** Writes `wedged-TIME.json` into `dir`, prints its path to standard error, and returns the path. */
export async function writeBlockedThreadReport(dir: string, wedgedMs: number, activity: LastActivity): Promise<string> {
  const record = {
    at: new Date(systemNow().wallMs).toISOString(),
    wedgedMs: Math.round(wedgedMs),
    stack: await stackOfMain(),
    step: activity.step,
    input: describeInput(activity.input),
    inputHex: Buffer.from(activity.input).toString("hex"),
    row: activity.table === "" ? null : { table: activity.table, key: describeKey(activity.key) },
  };
  mkdirSync(dir, { recursive: true });
  const oldRecords = readdirSync(dir).filter((name) => /^wedged-.*\.json$/.test(name));
  // The names sort by time. Delete the oldest records, leaving room for the new one.
  for (const name of oldRecords.sort().slice(0, Math.max(0, oldRecords.length - RECORDS_KEPT + 1)))
    rmSync(join(dir, name));
  const path = join(dir, `wedged-${record.at.replaceAll(":", "-")}.json`);
  writeFileSync(path, `${JSON.stringify(record, undefined, 2)}\n`);
  // Write directly to the file descriptor, because a worker's `process.stderr` goes through the blocked main thread.
  writeSync(
    2,
    `the main thread was blocked for ${record.wedgedMs} ms at "${activity.step}", so the agent is exiting; the record is ${path}\n`,
  );
  return path;
}

/** The main thread's stack, innermost call first, or the reason why there is none. */
async function stackOfMain(): Promise<readonly string[]> {
  const session = new Session();
  try {
    session.connectToMainThread();
    return await new Promise<readonly string[]>((resolve) => {
      const giveUp = setTimeout(
        () => resolve(["not in JavaScript: inside SQLite, or another native call"]),
        PAUSE_WITHIN_MS,
      );
      const urls = new Map<string, string>();
      session.on("Debugger.scriptParsed", ({ params }) => urls.set(params.scriptId, params.url));
      session.on("Debugger.paused", ({ params }) => {
        clearTimeout(giveUp);
        const frames = params.callFrames as readonly CallFrame[];
        resolve(frames.slice(0, STACK_FRAMES_MAX).map((frame) => describeFrame(frame, urls)));
      });
      session.post("Debugger.enable");
      session.post("Debugger.pause");
    });
  } catch (thrown) {
    return [`no stack: ${messageOf(thrown)}`];
  } // The session stays open, because the main thread would run on otherwise, and the process is about to end.
}

function describeFrame({ functionName, location }: CallFrame, urls: ReadonlyMap<string, string>): string {
  const url = urls.get(location.scriptId) ?? "";
  return `${functionName === "" ? "(anonymous)" : functionName} ${url}:${location.lineNumber + 1}`;
}

function describeInput(bytes: Uint8Array): string {
  if (bytes.length === 0) return "";
  try {
    const frame = decodeFrame(bytes, defaultGossipConfig);
    if (frame.kind !== "changes") return frame.kind;
    return `changes ${frame.changes.map(({ origin, version }) => `${origin}:${version}`).join(" ")}`;
  } catch (thrown) {
    // Only the first kilobytes of an input are recorded, so a longer frame cannot be decoded.
    return `the beginning of a frame (${messageOf(thrown)})`;
  }
}

function describeKey(key: Uint8Array): unknown {
  try {
    return decodeKey(key, KEY_BYTES_MAX).map((value) => (typeof value === "bigint" ? String(value) : value));
  } catch (thrown) {
    return `${Buffer.from(key).toString("hex")} (${messageOf(thrown)})`;
  }
}
