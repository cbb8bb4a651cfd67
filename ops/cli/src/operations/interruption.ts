/** Lets a command finish a step at Ctrl-C, or say what will still happen. A second Ctrl-C ends the process at once. */
import { note } from "../output.js";

/** Under `npm start` and `npx`, one Ctrl-C arrives twice: from the terminal, and from npm. */
const ECHO_WITHIN_MS = 500;
const LAST_STEP_WITHIN_MS = 2000;

let pending: { readonly text: string; readonly lastStep: (() => Promise<void>) | undefined } | undefined;

/** Returns the function that gives the signal its usual effect back. */
export function onCtrlC(handle: () => void): () => void {
  let echoing: NodeJS.Timeout | undefined;
  const stopListening = (): void => void process.off("SIGINT", listener);
  const listener = (): void => {
    if (echoing !== undefined) return;
    echoing = setTimeout(stopListening, ECHO_WITHIN_MS).unref();
    handle();
  };
  process.on("SIGINT", listener);
  return stopListening;
}

/** Prints the text at Ctrl-C, and then ends the process as the signal would have. It replaces what an earlier call has said. */
export function onInterrupt(text: string, lastStep?: () => Promise<void>): void {
  if (pending === undefined) {
    const stopListening = onCtrlC(() => interrupt(stopListening));
  }
  pending = { text, lastStep };
}

function interrupt(stopListening: () => void): void {
  note(`\nInterrupted. ${pending?.text ?? ""}`);
  const end = (): void => {
    stopListening();
    process.kill(process.pid, "SIGINT");
  };
  if (pending?.lastStep === undefined) return end();
  setTimeout(end, LAST_STEP_WITHIN_MS);
  pending.lastStep().then(end, end);
}
