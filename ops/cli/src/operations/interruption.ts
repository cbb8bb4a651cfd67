/**
 * Handles Ctrl-C for commands that should not just die. With `onCtrlC`, a command can finish its current step and shut
 * down cleanly. With `setInterruptMessage`, it tells the operator what state it leaves behind before exiting. A second
 * Ctrl-C exits immediately.
 */
import { messageOf } from "@patina/base";
import { note } from "../output.ts";

/**
 * Signals within this time count as one. Under `npm start` and `npx`, each Ctrl-C arrives twice: from the terminal and
 * from npm.
 */
const DUPLICATE_SIGNAL_MS = 500;
const LAST_STEP_WITHIN_MS = 2000;

/** The latest arguments of `setInterruptMessage`. It is undefined until the first call installs the handler. */
let pending: { readonly text: string; readonly lastStep: (() => Promise<void>) | undefined } | undefined;

let removeTempFiles: (() => void) | undefined;

/** Calls `handle` on the first Ctrl-C. Returns a function that removes the handler. */
export function onCtrlC(handle: () => void): () => void {
  let duplicateTimer: NodeJS.Timeout | undefined;
  const stopListening = (): void => void process.off("SIGINT", listener);
  const listener = (): void => {
    if (duplicateTimer !== undefined) return;
    // Once the listener is removed, a second Ctrl-C has its default effect, and terminates the process.
    duplicateTimer = setTimeout(stopListening, DUPLICATE_SIGNAL_MS).unref();
    handle();
  };
  process.on("SIGINT", listener);
  return stopListening;
}

/**
 * Arranges for Ctrl-C to print `text`, run `lastStep`, and then exit as the signal normally would. Each call replaces
 * the previous one.
 */
export function setInterruptMessage(text: string, lastStep?: () => Promise<void>): void {
  if (pending === undefined) {
    const stopListening = onCtrlC(() => interrupt(stopListening));
  }
  pending = { text, lastStep };
}

/** Arranges for Ctrl-C to call `remove` just before the process exits, because a signal skips all `finally` blocks. */
export function removeOnInterrupt(remove: () => void): void {
  removeTempFiles = remove;
  if (pending === undefined) setInterruptMessage("");
}

function interrupt(stopListening: () => void): void {
  note(`\nInterrupted. ${pending?.text ?? ""}`);
  const exit = (): void => {
    try {
      removeTempFiles?.();
    } catch (thrown) {
      note(`Cannot delete the temporary files: ${messageOf(thrown)}`);
    }
    stopListening();
    process.kill(process.pid, "SIGINT");
  };
  if (pending?.lastStep === undefined) return exit();
  setTimeout(exit, LAST_STEP_WITHIN_MS);
  pending.lastStep().then(exit, exit);
}
