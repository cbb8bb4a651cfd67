/** Lets one process at a time prepare a checkout. Two installs at once would leave a broken `node_modules` that counts as installed. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Resolves when this process has the turn, which lasts until it ends. The kernel frees an abstract socket even after a kill. */
export async function takeTurn(directory) {
  if (process.platform !== "linux") return; // No other system has abstract sockets.
  const name = `\0patina-ready-${createHash("sha256").update(directory).digest("hex")}`;
  for (;;) {
    const server = createServer((waiting) => waiting.on("error", () => undefined).unref());
    try {
      await once(server.listen(name), "listening");
      return void server.unref();
    } catch (error) {
      if (error.code !== "EADDRINUSE") return; // A sandbox may forbid them.
    }
    const holder = connect(name).on("error", () => undefined);
    await new Promise((resolve) => holder.resume().on("close", resolve));
  }
}
