/**
 * Patina imitates the admin socket of Corrosion, Fly.io's replicated SQLite service, so that its tools keep working.
 * This file implements the framing: a four-byte big-endian length, followed by JSON. The commands of one connection are
 * executed in order, and each may be answered with several frames.
 */
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import type { CorrosionAgent } from "../ports.ts";
import { answerTo, failure } from "./commands.ts";

const LENGTH_BYTES = 4;

export function adminConnections(agent: CorrosionAgent): (socket: Socket) => void {
  return (socket) => {
    socket.allowHalfOpen = true; // A script may close its side right after the command.
    socket.setTimeout(agent.limits.silentMs, () => socket.destroy());
    pipeline(answers(agent, socket.iterator({ destroyOnReturn: false })), socket).catch(() => socket.destroy());
  };
}

async function* answers(agent: CorrosionAgent, pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { commandBytesMax } = agent.limits;
  let unparsed = Buffer.alloc(0);
  for await (const piece of pieces) {
    unparsed = Buffer.concat([unparsed, piece]);
    while (unparsed.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + unparsed.readUInt32BE();
      if (end > commandBytesMax)
        return yield framed(failure(`a command has at most ${commandBytesMax} bytes, after four with its length`));
      if (unparsed.length < end) break;
      yield Buffer.concat((await answerTo(agent, unparsed.toString("utf8", LENGTH_BYTES, end))).map(framed));
      unparsed = unparsed.subarray(end);
    }
  }
}

function framed(message: unknown): Buffer {
  // The leading spaces reserve room for the length, which then overwrites them.
  const frame = Buffer.from(" ".repeat(LENGTH_BYTES) + JSON.stringify(message));
  frame.writeUInt32BE(frame.length - LENGTH_BYTES);
  return frame;
}
