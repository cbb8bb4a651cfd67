/**
 * Makes the sockets of this thread behave as behind a cut cable: datagrams vanish, while connections and their data wait without an
 * error until the cut is healed.
 */
import { Socket as DatagramSocket } from "node:dgram";
import { Socket, type TcpSocketConnectOpts } from "node:net";
import { type Conditions, READ_EVERY_MS } from "./conditions.js";
import { ipOf } from "./names.js";

type IsCut = (host: string | undefined) => boolean;

/** `ip` is the address of this host. */
export function followCuts(conditions: () => Conditions, ip: string): void {
  const isCut: IsCut = (host = "") => conditions().cuts[ip]?.includes(ipOf(host)) === true;
  dropDatagrams(isCut);
  holdConnections(isCut, ip);
  holdWrites(isCut);
}

function dropDatagrams(isCut: IsCut): void {
  intercept(DatagramSocket.prototype, "send", (_socket, args, send) => {
    if (!isCut(args.findLast((arg) => typeof arg === "string"))) return send();
    const onSent = args.at(-1);
    return typeof onSent === "function" ? process.nextTick(onSent, null) : undefined;
  });
}

function holdConnections(isCut: IsCut, ip: string): void {
  intercept(Socket.prototype, "connect", (socket, args, connect) => {
    const list: unknown[] = Array.isArray(args[0]) ? args[0] : args; // `net.connect` passes its arguments as one list.
    const options = list[0] as TcpSocketConnectOpts;
    // The kernel would choose 127.0.0.1, and the other end could not tell which host calls. The caller's own options must
    // stay as they are: an HTTP agent finds its pool by them.
    if (ipOf(options.host ?? "").startsWith("127.")) list[0] = { ...options, localAddress: ip };
    if (!isCut(options.host)) return connect();
    afterCut(socket, () => isCut(options.host), connect);
    return Object.assign(socket, { connecting: true });
  });
}

/** A stream passes on one write at a time, so later writes queue in their order. */
function holdWrites(isCut: IsCut): void {
  for (const method of ["_write", "_writev", "_final"] as const) {
    intercept(Socket.prototype, method, (socket, _args, write) => {
      const isHeld = (): boolean => isCut(socket.remoteAddress);
      return isHeld() ? afterCut(socket, isHeld, write) : write();
    });
  }
}

function afterCut(socket: Socket, isCut: () => boolean, proceed: () => void): void {
  const timer = setInterval(() => {
    if (isCut() && !socket.destroyed) return;
    clearInterval(timer);
    if (!socket.destroyed) proceed();
  }, READ_EVERY_MS);
}

function intercept<T extends object>(
  prototype: T,
  method: keyof T,
  instead: (self: T, args: unknown[], proceed: () => unknown) => unknown,
): void {
  const real = prototype[method] as (...args: unknown[]) => unknown;
  Reflect.set(prototype, method, function (this: T, ...args: unknown[]) {
    return instead(this, args, () => real.apply(this, args));
  });
}
