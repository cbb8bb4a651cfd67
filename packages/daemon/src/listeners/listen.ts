/** Opens a port or a Unix socket, and ends its connections when the agent stops. */
import { once } from "node:events";
import { chmodSync, lstatSync, mkdirSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { type Closing, listenError, parseAddress } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { isAnswered } from "../access/access.js";

export interface Listening {
  /** The configuration's key, for errors. */
  readonly key: string;
  /** `host:port`, or an absolute path. */
  readonly address: string;
  readonly connectionsMax: number;
  readonly onConnection: (socket: Socket) => void;
}

/** After this silence the kernel starts to check that the other machine is still there. */
const PROBE_AFTER_MS = 60_000;
/** How long running requests may continue after the stop. */
const LAST_ANSWERS_MS = 200;

/** Streams are cut at the stop and get no last line: Corrosion's Rust client resumes only after a broken connection. */
export async function listen(
  { key, address, connectionsMax, onConnection }: Listening,
  log: Logger,
  closing: Closing,
): Promise<void> {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: PROBE_AFTER_MS }, (socket) => {
    sockets.add(socket);
    socket.on("error", () => socket.destroy()).once("close", () => sockets.delete(socket));
    onConnection(socket);
  });
  server.maxConnections = connectionsMax;
  closing.add(async () => {
    const late = setTimeout(() => sockets.forEach((socket) => socket.destroy()), LAST_ANSWERS_MS);
    await new Promise((resolve) => server.close(resolve));
    clearTimeout(late);
  });
  const isPath = address.startsWith("/");
  try {
    if (isPath) await clearPath(address);
    await once(server.listen(isPath ? { path: address } : parseAddress(address)), "listening");
    if (isPath) chmodSync(address, 0o660);
  } catch (thrown) {
    throw listenError(thrown as NodeJS.ErrnoException, key, address);
  }
  server.on("error", ({ message }) => log.warn({ key, error: message }, "a listener could not accept a connection"));
  log.info({ key, address }, "listening");
}

/** A killed agent leaves its socket behind. Anything else at that path stays. */
async function clearPath(path: string): Promise<void> {
  mkdirSync(dirname(path), { recursive: true });
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() === true && !(await isAnswered(path))) rmSync(path);
}
