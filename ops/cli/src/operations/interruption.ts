/** Says at Ctrl-C what will still happen, and then ends the process as the signal would have. */
import { note } from "../output.js";

/** A second Ctrl-C ends the process at once. */
const LAST_STEP_WITHIN_MS = 2000;

let pending: { readonly text: string; readonly lastStep: (() => Promise<void>) | undefined } | undefined;

/** Replaces what an earlier call has said. */
export function onInterrupt(text: string, lastStep?: () => Promise<void>): void {
  if (pending === undefined) process.once("SIGINT", interrupt);
  pending = { text, lastStep };
}

function interrupt(): void {
  note(`\nInterrupted. ${pending?.text ?? ""}`);
  const end = (): void => void process.kill(process.pid, "SIGINT");
  if (pending?.lastStep === undefined) return end();
  setTimeout(end, LAST_STEP_WITHIN_MS);
  pending.lastStep().then(end, end);
}
