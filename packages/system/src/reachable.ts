/**
 * Tests whether anything is listening at a `host:port` address, by opening a TCP connection and closing it again. It is
 * used to check a host's seeds, and to probe peers that gossip cannot reach.
 */
import { lookup } from "node:dns/promises";
import { connect } from "node:net";
import { messageOf } from "@patina/base";
import { parseAddress } from "./address.ts";

const CONNECT_WITHIN_MS = 3000;

/** Returns the reason why the connection failed, or undefined if it succeeded. */
export async function whyUnreachable(address: string): Promise<string | undefined> {
  const { host, port } = parseAddress(address);
  try {
    await lookup(host);
  } catch (thrown) {
    return `ENOTFOUND: ${messageOf(thrown)}`;
  }
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CONNECT_WITHIN_MS });
    const end = (reason?: string): void => {
      socket.destroy();
      resolve(reason);
    };
    socket.once("connect", () => end());
    socket.once("error", (thrown) => end(messageOf(thrown))).once("timeout", () => end("no answer"));
  });
}
