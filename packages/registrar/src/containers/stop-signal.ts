/**
 * Decides whether a signal means that a container is shutting down, so that the registrar can stop its traffic before
 * it exits. Only the container's configured stop signal and SIGKILL count. Other signals may just ask for a reload or a
 * thread dump.
 */
import { constants } from "node:os";
import type { Container } from "./container.js";

/**
 * If a container is still running after both this time and its `StopTimeout`, it is assumed to have ignored the signal.
 */
const DRAIN_MAX_MS = 120_000;
const REALTIME: Readonly<Record<string, number>> = { RTMIN: 34, RTMAX: 64 };

/** `agoMs` is how long ago the container received the signal. */
export function signalMeansStopping({ Config }: Container, signal: string, agoMs: number): boolean {
  if (agoMs > Math.max(DRAIN_MAX_MS, (Config.StopTimeout ?? 0) * 1000)) return false;
  return [numberOf(String(Config.StopSignal || "TERM")), constants.signals.SIGKILL].includes(numberOf(signal) ?? -1);
}

/** Returns the number of a signal that is written like `15`, `TERM`, `SIGTERM` or `SIGRTMIN+3`. */
function numberOf(signal: string): number | undefined {
  if (/^\d+$/.test(signal)) return Number(signal);
  const [, name = "", offset = "0"] = /^(?:SIG)?(\w+)([+-]\d+)?$/.exec(signal.toUpperCase()) ?? [];
  const base = REALTIME[name] ?? (constants.signals as Readonly<Record<string, number | undefined>>)[`SIG${name}`];
  return base === undefined ? undefined : base + Number(offset);
}
