/**
 * Finds free ports on this host, for servers whose port must be known before they start. No two processes get the same port.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";

/** From here on, the kernel gives ports to outgoing connections, which may take a free one before a server binds it. */
const EPHEMERAL_FROM = 32_768;
const BLOCK = 100;
/**
 * Two processes could find the same port free before either binds it. So each process reserves whole blocks of ports, and holds
 * a block by listening on its lock port until the process ends.
 */
const LOCK_PORTS_FROM = 10_000;
const BLOCKS = Math.floor((EPHEMERAL_FROM - LOCK_PORTS_FROM) / (BLOCK + 1));
const PORTS_FROM = LOCK_PORTS_FROM + BLOCKS;

/** Where this process looks first. Processes differ in this, since a port that was just left may still receive messages. */
let block = process.pid % BLOCKS;
let reserved = { from: 0, to: 0 };
let last: Promise<number> = Promise.resolve(0);

/** Returns the first of `count` neighbouring ports, for streams or datagrams. Each port is given out once. */
export async function freePorts(count = 1): Promise<number> {
  last = last.then(async () => takePorts(count));
  return last;
}

async function takePorts(count: number): Promise<number> {
  for (;;) {
    while (reserved.from + count <= reserved.to) {
      const first = reserved.from;
      reserved.from += count;
      const free = await Promise.all(Array.from({ length: count }, async (_, i) => isFree(first + i)));
      if (free.every(Boolean)) return first;
    }
    reserved = await reserve(Math.ceil(count / BLOCK));
  }
}

/** Reserves this many neighbouring blocks, and returns the range of their ports. */
async function reserve(blocks: number): Promise<{ from: number; to: number }> {
  let neighbours = 0;
  for (let tried = 0; tried < BLOCKS; tried++) {
    if (block === BLOCKS) [block, neighbours] = [0, 0];
    neighbours = (await tryLock(block++)) ? neighbours + 1 : 0;
    const to = PORTS_FROM + block * BLOCK;
    if (neighbours === blocks) return { from: to - blocks * BLOCK, to };
  }
  throw new Error(`no ${blocks * BLOCK} neighbouring ports are left`);
}

async function tryLock(index: number): Promise<boolean> {
  const lock = createServer().unref();
  return new Promise((resolve) => {
    lock.once("error", () => resolve(false)).listen(LOCK_PORTS_FROM + index, "127.0.0.1", () => resolve(true));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  const datagrams = createSocket("udp4");
  const bound = await Promise.all([
    new Promise<boolean>((resolve) => {
      server.once("error", () => resolve(false)).listen(port, "127.0.0.1", () => resolve(true));
    }),
    new Promise<boolean>((resolve) => {
      datagrams.once("error", () => resolve(false)).bind(port, "127.0.0.1", () => resolve(true));
    }),
  ]);
  await Promise.all([
    new Promise((resolve) => server.close(resolve)),
    new Promise<void>((resolve) => datagrams.close(resolve)),
  ]);
  return bound.every(Boolean);
}
