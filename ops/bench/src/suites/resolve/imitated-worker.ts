/** What a worker does on its link, without keeping any app: it follows, asks, and confirms. Thousands of real ones would not fit on one host. */
import { WebSocket } from "ws";
import type { Access } from "./apps.ts";

const ASK_EVERY_MS = 500;
const REDIAL_MS = 1000;
const COLUMNS = ["address", "id", "state", "tags", "weight", "worker"];
const CHANGES = /10\.200\.(\d+)\.(\d+):/g;

/** The address that change number `n` writes. */
export function addressOf(n: number): string {
  return `10.200.${n >> 8}.${n & 255}:80`;
}

export class ImitatedWorker {
  /** The latest change that it has. */
  change = 0;
  /** Is called before `change` grows. */
  onChange: (worker: ImitatedWorker) => void = () => undefined;
  /** The longest time without a byte on an open connection. */
  silentMs = 0;
  readonly #access: Access;
  readonly #greeting: string;
  readonly #apps: number;
  #socket: WebSocket | undefined;
  #arrived = 0;
  #isStopped = false;

  constructor(access: Access, region: string, apps: readonly string[]) {
    const requests = [{ without: region }, { columns: COLUMNS }, ...apps.map((follow) => ({ follow }))];
    this.#access = access;
    this.#greeting = requests.map((it) => JSON.stringify(it)).join("\n");
    this.#apps = apps.length;
    this.#connect();
  }

  /** The present connection has sent the machines of every app. */
  get isCurrent(): boolean {
    return this.#arrived >= this.#apps;
  }

  stop(): void {
    this.#isStopped = true;
    this.#socket?.terminate();
  }

  #connect(): void {
    const { url, token } = this.#access;
    const socket = new WebSocket(`${url.replace("http", "ws")}/v1/link`, {
      headers: { authorization: `Bearer ${token}` },
      perMessageDeflate: false,
      skipUTF8Validation: true,
    });
    const arrived = new Set<string>();
    let [asked, heardMs, asking]: [number, number, NodeJS.Timeout | undefined] = [0, 0, undefined];
    this.#socket = socket;
    socket.on("error", () => undefined); // `close` follows.
    socket.on("open", () => {
      heardMs = performance.now();
      socket.send(this.#greeting);
      asking = setInterval(() => socket.send(`{"ask":${++asked}}`), ASK_EVERY_MS);
    });
    socket.on("message", (data: Buffer) => {
      [this.silentMs, heardMs] = [Math.max(this.silentMs, performance.now() - heardMs), performance.now()];
      for (const line of data.toString("latin1").split("\n")) this.#take(line, socket, arrived);
      this.#arrived = arrived.size;
    });
    socket.on("close", () => {
      clearInterval(asking);
      this.#arrived = 0;
      if (!this.#isStopped) setTimeout(() => (this.#isStopped ? undefined : this.#connect()), REDIAL_MS);
    });
  }

  #take(line: string, socket: WebSocket, arrived: Set<string>): void {
    if (line.startsWith('{"mark"')) return socket.send(line.replace("mark", "got"));
    const isLastPiece = line.startsWith('{"piece"') && line.length < 200 && line.endsWith('"state"}');
    const isPatch = line.startsWith('{"app"') && line.includes('"patch"');
    const hasMachines = line.startsWith('{"app"') && line.includes('"instances":[{');
    if (isLastPiece || isPatch || hasMachines) arrived.add(line.split('"', 4)[3] ?? "");
    const numbers = isPatch ? [...line.matchAll(CHANGES)].map(([, high, low]) => Number(high) * 256 + Number(low)) : [];
    if (Math.max(...numbers) <= this.change) return;
    this.onChange(this);
    this.change = Math.max(...numbers);
  }
}
