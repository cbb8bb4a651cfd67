/** Two runners in one checkout would take the same entries, and make each other's agents late. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

/** A short name that only the runner of this checkout uses. */
export function runnerNameOf(root: string): string {
  return `patina-proof-${createHash("sha256").update(root).digest("hex").slice(0, 8)}`;
}

/** The lock is an abstract socket, which the kernel frees even after a kill. Only Linux has them. */
export async function lockCheckout(root: string): Promise<void> {
  if (process.platform !== "linux") return;
  try {
    await once(
      createServer()
        .listen(`\0${runnerNameOf(root)}`)
        .unref(),
      "listening",
    );
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "EADDRINUSE") throw cause;
    throw new Error("proofs are already running in this checkout. Wait for that run, or stop it.", { cause });
  }
}
