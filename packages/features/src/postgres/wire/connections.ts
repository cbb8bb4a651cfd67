/** The start of a connection: TLS if both sides can, a token as the password, and requests to cancel another connection's query. */
import type { Socket } from "node:net";
import type { Held, Protocol } from "@patina/api";
import { AppError } from "@patina/base";
import type { Caller, PostgresAgent } from "../ports.js";
import { ANNOUNCED } from "../settings.js";
import { asPostgresError } from "./errors.js";
import { errorMessage, type Fields, int32, message, text, violation, Wire } from "./messages.js";
import { Session } from "./session.js";

const VERSION = 3 << 16;
const CANCEL = 80_877_102;
const USE_TLS = 80_877_103;
const USE_GSSAPI = 80_877_104;
const [LOGGED_IN, SEND_PASSWORD] = [0, 3];
const KEY_BYTES = 8;
/** A client that does not read its last message is cut after this time. */
const LAST_WORD_MS = 500;

type Request = readonly [code: number, fields: Fields];

export function postgresConnections(agent: PostgresAgent): Protocol["onConnection"] {
  const byKey = new Map<string, Session>();
  const serve = async (socket: Socket, wire: Wire, [request, fields]: Request, onLogin: () => void): Promise<void> => {
    if (request === CANCEL) return byKey.get(fields.bytes(KEY_BYTES).toString("hex"))?.cancel();
    await agreeOnVersion(wire, request, fields);
    const caller: Caller = { password: await passwordOf(agent, wire), socket, held: heldOn(socket) };
    await agent.admit(caller);
    onLogin();
    const session = new Session(agent, wire, caller);
    const key = Buffer.from(agent.newSecret(KEY_BYTES));
    const settings = Object.entries(ANNOUNCED).map(([name, value]) => message("S", text(name), text(value)));
    await wire.send(message("R", int32(LOGGED_IN)), ...settings, message("K", key));
    byKey.set(key.toString("hex"), session);
    socket.once("close", () => session.cancel());
    await session.serve().finally(() => byKey.delete(key.toString("hex")));
  };
  const take = async (socket: Socket, startTls: (() => void) | undefined): Promise<void> => {
    const late = setTimeout(() => socket.destroy(), agent.limits.loginMs);
    socket.once("close", () => clearTimeout(late));
    const wire = new Wire(socket, agent.limits.messageBytesMax);
    try {
      const request = await firstRequest(wire, startTls !== undefined);
      if (request[0] === USE_TLS) {
        // The connection arrives again with another wire, so no plaintext that was sent ahead counts as encrypted.
        await wire.send(Buffer.from("S"));
        clearTimeout(late);
        return startTls?.();
      }
      await serve(socket, wire, request, () => clearTimeout(late));
    } catch (thrown) {
      if (socket.writable) socket.write(errorMessage(asPostgresError(thrown), "FATAL"));
    }
    socket.destroySoon();
  };
  return (socket, startTls) => void take(socket, startTls);
}

/** Says why the connection ends, as PostgreSQL does when an administrator ends one. */
function heldOn(socket: Socket): Held {
  return {
    get destroyed() {
      return socket.destroyed;
    },
    once: (event, listener) => socket.once(event, listener),
    destroy: () => {
      const ended = new AppError("credential-refused", "the token was revoked, or has expired");
      if (socket.writable) socket.end(errorMessage(asPostgresError(ended), "FATAL"));
      setTimeout(() => socket.destroy(), LAST_WORD_MS).unref();
    },
  };
}

/** Declines the kinds of encryption that this connection cannot have. */
async function firstRequest(wire: Wire, hasTls: boolean): Promise<Request> {
  for (;;) {
    const fields = await wire.nextWithoutKind();
    const request = fields.int32();
    const isDeclined = request === USE_GSSAPI || (request === USE_TLS && !hasTls);
    if (!isDeclined) return [request, fields];
    await wire.send(Buffer.from("N"));
  }
}

/** A client that asks for a later minor version, or for extensions, is told that it gets neither. */
async function agreeOnVersion(wire: Wire, version: number, fields: Fields): Promise<void> {
  if (version >> 16 !== VERSION >> 16) throw violation(`version ${version >> 16} of the protocol is unknown`);
  const extensions: Buffer[] = [];
  for (let name = fields.text(); name !== ""; name = fields.text()) {
    if (name.startsWith("_pq_.")) extensions.push(text(name));
    fields.text();
  }
  if (version === VERSION && extensions.length === 0) return;
  await wire.send(message("v", int32(VERSION), int32(extensions.length), Buffer.concat(extensions)));
}

/** The password comes in the clear: agents keep only hashes of tokens, from which no challenge can be checked. */
async function passwordOf({ needsPassword }: PostgresAgent, wire: Wire): Promise<string | undefined> {
  if (!needsPassword) return undefined;
  await wire.send(message("R", int32(SEND_PASSWORD)));
  const [kind, fields] = await wire.next();
  if (kind !== "p") throw violation("a password was expected");
  return fields.text();
}
