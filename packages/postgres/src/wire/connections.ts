/** The start of a connection: no encryption, a token as the password, and requests to cancel another connection's query. */
import type { Socket } from "node:net";
import type { Caller, PostgresAgent } from "../ports.js";
import { ANNOUNCED } from "../settings.js";
import { asPostgresError } from "./errors.js";
import { errorMessage, type Fields, int32, message, text, violation, Wire } from "./messages.js";
import { Session } from "./session.js";

const VERSION = 3 << 16;
const CANCEL = 80_877_102;
/** TLS and GSSAPI. */
const ENCRYPT = [80_877_103, 80_877_104];
const [LOGGED_IN, SEND_PASSWORD] = [0, 3];
const KEY_BYTES = 8;

export function postgresConnections(agent: PostgresAgent): (socket: Socket) => void {
  const byKey = new Map<string, Session>();
  const serve = async (socket: Socket, wire: Wire, onLogin: () => void): Promise<void> => {
    const [request, fields] = await firstRequest(wire);
    if (request === CANCEL) return byKey.get(fields.bytes(KEY_BYTES).toString("hex"))?.cancel();
    await agreeOnVersion(wire, request, fields);
    const caller: Caller = {
      password: await passwordOf(agent, wire),
      from: socket.remoteAddress,
      to: socket.localAddress,
    };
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
  return (socket) => {
    const late = setTimeout(() => socket.destroy(), agent.limits.loginMs);
    socket.once("close", () => clearTimeout(late));
    void serve(socket, new Wire(socket, agent.limits.messageBytesMax), () => clearTimeout(late))
      .catch((thrown: unknown) => socket.writable && socket.write(errorMessage(asPostgresError(thrown), "FATAL")))
      .finally(() => socket.destroySoon());
  };
}

async function firstRequest(wire: Wire): Promise<[number, Fields]> {
  for (;;) {
    const fields = await wire.nextWithoutKind();
    const request = fields.int32();
    if (!ENCRYPT.includes(request)) return [request, fields];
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
