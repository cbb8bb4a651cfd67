/**
 * Handles the start of each connection to the PostgreSQL listener. It negotiates TLS and the protocol version, checks
 * the password as a Patina token, and then hands the connection to a `Session`. It also handles cancel requests, which
 * clients send over a new connection with the secret key that they got at login.
 */
import type { Socket } from "node:net";
import type { RequestHandle, Protocol } from "@patina/api";
import { AppError } from "@patina/base";
import type { Caller, PostgresAgent } from "../ports.ts";
import { ANNOUNCED } from "../settings.ts";
import { asPostgresError } from "./errors.ts";
import { errorMessage, type Fields, int32, message, text, violation, Wire } from "./messages.ts";
import { Session } from "./session.ts";

/**
 * A connection's first message starts with the protocol version (3.0), or with one of the three request codes below.
 */
const VERSION = 3 << 16; // The upper 16 bits are the major version, and the lower 16 the minor version.
const CANCEL = 80_877_102;
const USE_TLS = 80_877_103;
const USE_GSSAPI = 80_877_104;
const [LOGGED_IN, SEND_PASSWORD] = [0, 3];
const ENCRYPTION_ACCEPTED = "S";
const ENCRYPTION_DECLINED = "N";
const KEY_BYTES = 8;
/** How long a client has to read the final error message before its connection is closed. */
const FINAL_MESSAGE_MS = 500;

interface Request {
  readonly code: number;
  readonly fields: Fields;
}

export function postgresConnections(agent: PostgresAgent): Protocol["onConnection"] {
  const sessionsByCancelKey = new Map<string, Session>();
  // `startTls` is undefined if the listener has no TLS, or if the connection is already encrypted.
  const handleConnection = async (socket: Socket, startTls: (() => void) | undefined): Promise<void> => {
    const loginTimeout = setTimeout(() => socket.destroy(), agent.limits.loginMs);
    socket.once("close", () => clearTimeout(loginTimeout));
    const wire = new Wire(socket, agent.limits.messageBytesMax);
    try {
      const request = await firstRequest(wire, startTls !== undefined);
      if (request.code === USE_TLS) {
        // After the handshake, the connection comes back here with a new `Wire`. Plaintext that was sent early is
        // therefore discarded, and cannot be mistaken for encrypted data.
        await wire.send(Buffer.from(ENCRYPTION_ACCEPTED));
        clearTimeout(loginTimeout);
        return startTls?.();
      }
      await serve(socket, wire, request, () => clearTimeout(loginTimeout));
    } catch (thrown) {
      if (socket.writable) socket.write(errorMessage(asPostgresError(thrown), "FATAL"));
    }
    socket.destroySoon();
  };
  const serve = async (socket: Socket, wire: Wire, { code, fields }: Request, onLogin: () => void): Promise<void> => {
    if (code === CANCEL) return sessionsByCancelKey.get(fields.bytes(KEY_BYTES).toString("hex"))?.cancel();
    await agreeOnVersion(wire, code, fields);
    const caller: Caller = { password: await passwordOf(agent, wire), socket, held: revocationHandleOf(socket) };
    await agent.admit(caller);
    onLogin();
    const session = new Session(agent, wire, caller);
    const key = Buffer.from(agent.newSecret(KEY_BYTES));
    // Send AuthenticationOk (R), a ParameterStatus (S) for each setting, and the key for cancel requests (K).
    const settings = Object.entries(ANNOUNCED).map(([name, value]) => message("S", text(name), text(value)));
    await wire.send(message("R", int32(LOGGED_IN)), ...settings, message("K", key));
    sessionsByCancelKey.set(key.toString("hex"), session);
    socket.once("close", () => session.cancel());
    await session.serve().finally(() => sessionsByCancelKey.delete(key.toString("hex")));
  };
  return (socket, startTls) => void handleConnection(socket, startTls);
}

/**
 * Returns the handle that closes a connection whose token is no longer valid. Like PostgreSQL, it first sends the
 * reason.
 */
function revocationHandleOf(socket: Socket): RequestHandle {
  return {
    get destroyed() {
      return socket.destroyed;
    },
    once: (event, listener) => socket.once(event, listener),
    destroy: () => {
      const ended = new AppError("credential-refused", "the token was revoked, or has expired");
      if (socket.writable) socket.end(errorMessage(asPostgresError(ended), "FATAL"));
      setTimeout(() => socket.destroy(), FINAL_MESSAGE_MS).unref();
    },
  };
}

/** Reads the client's first request, after declining any kinds of encryption that are not available. */
async function firstRequest(wire: Wire, hasTls: boolean): Promise<Request> {
  for (;;) {
    const fields = await wire.nextWithoutKind();
    const code = fields.int32();
    const isDeclined = code === USE_GSSAPI || (code === USE_TLS && !hasTls);
    if (!isDeclined) return { code, fields };
    await wire.send(Buffer.from(ENCRYPTION_DECLINED));
  }
}

/** A client that asks for a later minor version, or for extensions, is told that it gets neither. */
async function agreeOnVersion(wire: Wire, version: number, fields: Fields): Promise<void> {
  if (version >> 16 !== VERSION >> 16) throw violation(`version ${version >> 16} of the protocol is unknown`);
  const extensions: Buffer[] = [];
  // The startup message lists pairs of a name and a value. Only the names of extensions matter, so values are skipped.
  for (let name = fields.text(); name !== ""; name = fields.text()) {
    if (name.startsWith("_pq_.")) extensions.push(text(name));
    fields.text();
  }
  if (version === VERSION && extensions.length === 0) return;
  await wire.send(message("v", int32(VERSION), int32(extensions.length), Buffer.concat(extensions)));
}

/**
 * Requests a cleartext password. Challenge-response methods cannot work, because agents store only hashes of tokens.
 */
async function passwordOf({ needsPassword }: PostgresAgent, wire: Wire): Promise<string | undefined> {
  if (!needsPassword) return undefined;
  await wire.send(message("R", int32(SEND_PASSWORD)));
  const [kind, fields] = await wire.next();
  if (kind !== "p") throw violation("a password was expected");
  return fields.text();
}
