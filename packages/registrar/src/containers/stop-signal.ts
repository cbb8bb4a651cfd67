/** Decides whether a signal tells a container to end. Others ask for a reload or a thread dump. */
import { constants } from "node:os";
import type { Container } from "./container.js";

/** A container that outlives its signal for longer than this and its `StopTimeout` has ignored it. */
const DRAIN_MAX_MS = 120_000;
const REALTIME: Readonly<Record<string, number>> = { RTMIN: 34, RTMAX: 64 };

export function isEnding({ Config }: Container, signal: string, agoMs: number): boolean {
  if (agoMs > Math.max(DRAIN_MAX_MS, (Config.StopTimeout ?? 0) * 1000)) return false;
  return [numberOf(String(Config.StopSignal || "TERM")), constants.signals.SIGKILL].includes(numberOf(signal) ?? -1);
}

/** Takes `15`, `TERM`, `SIGTERM` and `SIGRTMIN+3`. */
function numberOf(signal: string): number | undefined {
  if (/^\d+$/.test(signal)) return Number(signal);
  const [, name = "", offset = "0"] = /^(?:SIG)?(\w+)([+-]\d+)?$/.exec(signal.toUpperCase()) ?? [];
  const base = REALTIME[name] ?? (constants.signals as Readonly<Record<string, number | undefined>>)[`SIG${name}`];
  return base === undefined ? undefined : base + Number(offset);
}
