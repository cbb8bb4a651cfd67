/**
 * The entry point of the DNS thread, which `dns-thread.ts` starts. It runs the DNS server, and tells the main thread
 * whether it could listen. The thread owns the sockets but never touches the database or any other file, so a slow disk
 * cannot block it.
 */
import { parentPort, workerData } from "node:worker_threads";
import { asAppError, messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { CallerGate, type CallerList } from "./caller-filter.ts";
import { DnsServer } from "./dns-server.ts";
import type { DnsThreadData, DnsThreadEvent } from "./protocol.ts";

const { isOff, leftOut, callers, ...setup } = workerData as DnsThreadData;
const tell = (event: DnsThreadEvent): void => parentPort?.postMessage(event);
const gate = new CallerGate(callers, (addresses) => tell({ kind: "refused", addresses }));
parentPort?.on("message", (list: CallerList) => gate.replace(list));

try {
  await DnsServer.start({
    ...setup,
    admits: gate.admits,
    nowMs: monotonicMs,
    isOff: () => Atomics.load(isOff, 0) === 1,
    onLeftOut: (machines) => Atomics.add(leftOut, 0, BigInt(machines)),
    onFault: (thrown) => tell({ kind: "fault", message: messageOf(thrown) }),
  });
  tell({ kind: "listening" });
} catch (thrown) {
  const { code, message, hint } = asAppError(thrown);
  tell({ kind: "cannot-listen", code, message, hint });
}
