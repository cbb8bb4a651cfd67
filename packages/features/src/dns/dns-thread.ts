/**
 * Starts and stops the thread that runs the DNS server. The server has its own thread so that it keeps responding while
 * the main thread waits for the disk. This file runs on the main thread, and sets up the message channel and the shared
 * memory that connect the two threads.
 */
import { once } from "node:events";
import { MessageChannel, Worker } from "node:worker_threads";
import { AppError } from "@patina/base";
import { type MainThreadChannelOptions, serveNames } from "./main-thread-channel.js";
import type { DnsThreadData, DnsThreadEvent } from "./protocol.js";

export interface DnsThreadOptions
  extends Omit<MainThreadChannelOptions, "rules">, Pick<DnsThreadData, "address" | "config"> {
  /** Whether an operator has switched DNS off. */
  readonly isOff: () => boolean;
  /** Overrides the path of the thread's compiled entry point, for callers that run from the TypeScript sources. */
  readonly program?: URL;
}

export interface DnsThread {
  /** Call this when the result of `isOff` may have changed. */
  syncOffSwitch(): void;
  /** Returns how many machines were left out of responses for lack of room since the last call. */
  takeOmittedMachineCount(): number;
  close(): Promise<void>;
}

/** Limits how far the heap grows under heavy traffic. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 24 };

/** Throws `port-in-use` and `config-invalid`. */
export async function startDnsThread(options: DnsThreadOptions): Promise<DnsThread> {
  const { address, config, onFault, program = new URL("./dns.worker.js", import.meta.url) } = options;
  // The threads share two cells: this thread sets `isOff`, and the DNS thread counts omitted machines in `leftOut`.
  const isOff = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const leftOut = new BigUint64Array(new SharedArrayBuffer(BigUint64Array.BYTES_PER_ELEMENT));
  const syncOffSwitch = (): void => void Atomics.store(isOff, 0, Number(options.isOff()));
  syncOffSwitch();

  const { port1, port2: port } = new MessageChannel();
  const workerData: DnsThreadData = { address, config, port, isOff, leftOut };
  // There is deliberately no "error" listener. If the thread crashes, the process exits, and its service manager
  // restarts it.
  const worker = new Worker(program, { workerData, transferList: [port], resourceLimits: RESOURCE_LIMITS });
  const stopServing = serveNames(port1, { ...options, rules: config.rules });
  const close = async (): Promise<void> => {
    await worker.terminate();
    stopServing();
  };
  worker.on("message", (event: DnsThreadEvent) => {
    if (event.kind === "fault") onFault(event.message);
  });
  try {
    // The thread's first message says whether it could listen.
    const [event] = (await once(worker, "message")) as [DnsThreadEvent];
    if (event.kind === "cannot-listen")
      throw new AppError(event.code, event.message, event.hint === undefined ? {} : { hint: event.hint });
  } catch (thrown) {
    await close();
    throw thrown;
  }
  // The switch may have changed while the thread was starting.
  syncOffSwitch();
  return {
    syncOffSwitch,
    takeOmittedMachineCount: () => Number(Atomics.exchange(leftOut, 0, 0n)),
    close,
  };
}
