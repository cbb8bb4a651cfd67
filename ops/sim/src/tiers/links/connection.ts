/** A link's connection in the virtual network. Like TCP it keeps the order, repeats what is lost, and waits through a cut. */
import type { Channel, ChannelEvents, Feed, WireReply, LinkRequest } from "@patina/view";
import type { Site } from "../world/fleet-network.ts";
import type { TierWorld } from "../world/tier-world.ts";

const REPEAT_AFTER_MS = 200;

export interface Ends {
  readonly from: Site;
  readonly to: Site;
  /** False once the calling process has ended. */
  readonly isCalling: () => boolean;
  /** The feed of the process that runs at the other end now, if any. */
  readonly feed: () => Feed | undefined;
}

export function connect<Part>(
  world: TierWorld,
  { from, to, isCalling, feed }: Ends,
  events: ChannelEvents<Part>,
): Channel {
  let isOpen = true;
  let served: { readonly feed: Feed; readonly reader: ReturnType<Feed["open"]> } | undefined;
  const close = (): void => {
    isOpen = false;
    served?.reader.close();
  };
  const isWanted = (): boolean => {
    if (isOpen && !isCalling()) close();
    return isOpen;
  };
  const [out, back] = [new Stream(world, from, to, isWanted), new Stream(world, to, from, isWanted)];
  const end = (reason: string): void =>
    back.write(() => {
      close();
      events.onClosed(reason);
    });
  const send = (line: string): void => back.write(() => events.onReply(JSON.parse(line) as WireReply<Part>));
  const serve = (request: LinkRequest): void => {
    const running = feed();
    if (running === undefined || running !== (served?.feed ?? running)) return end("it refuses the connection");
    served ??= {
      feed: running,
      reader: running.open({ send, isFull: () => false, end: () => end("it closed the connection") }),
    };
    served.reader.handle(request);
  };
  return { send: (request) => out.write(() => serve(request)), close };
}

/** One direction. A packet carries all that was written before it left. */
class Stream {
  readonly #world: TierWorld;
  readonly #sites: readonly [Site, Site];
  readonly #isWanted: () => boolean;
  #unsent: (() => void)[] = [];
  #lastArrivalMs = 0;

  constructor(world: TierWorld, from: Site, to: Site, isWanted: () => boolean) {
    this.#world = world;
    this.#sites = [from, to];
    this.#isWanted = isWanted;
  }

  write(arrive: () => void): void {
    if (this.#unsent.push(arrive) === 1) this.#send();
  }

  #send(): void {
    if (!this.#isWanted()) return;
    const world = this.#world;
    const delayMs = world.network.delayMs(...this.#sites);
    if (delayMs === undefined) return world.after(REPEAT_AFTER_MS, "link repeats", () => this.#send());
    const packet = this.#unsent;
    this.#unsent = [];
    // Times that only differ by rounding would change places.
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs + 0.001, world.nowMs + delayMs);
    world.after(this.#lastArrivalMs - world.nowMs, "link", () => {
      for (const arrive of packet) if (this.#isWanted()) arrive();
    });
  }
}
