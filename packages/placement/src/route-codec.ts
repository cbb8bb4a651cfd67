/**
 * Encodes the routes in a router's map, each of which says that one region runs an app. Millions of routes share a few
 * combinations of region, class and generation, so each combination (a "kind") gets a number. A route is stored as that
 * number and its timestamp, which takes nine bytes, or ten in a fleet with more than 64 regions.
 */
import { type Hlc, must } from "@patina/base";
import { append, appendLength, type Bytes } from "./names/page.js";

export type PlacementClass = "serving" | "standby";

/** One row of the index: the region has the app. */
export interface Route {
  readonly region: string;
  readonly class: PlacementClass;
  /** The region's generation when it published the row. */
  readonly generation: number;
  readonly highWater: Hlc;
}

/** A reference-counted combination of region, class and generation. Its number is reused once no route has it. */
interface Kind extends Omit<Route, "highWater"> {
  readonly number: number;
  uses: number;
}

const STAMP_BYTES = 8;
/** Two views of one buffer, which convert a timestamp (`highWater`) to bytes and back. */
const stamp = new BigUint64Array(1);
const stampBytes = new Uint8Array(stamp.buffer);
/**
 * A kind's number is written as digits in this base, the lowest first. Adding `MORE` to a digit says that another
 * follows. For example, 5 is the single digit 5, and 0x8005 is `MORE + 5` followed by 2.
 */
const MORE = 0x4000;

export class RouteCodec {
  readonly #kinds: Kind[] = [];
  readonly #freeNumbers: number[] = [];
  /** By region, then by `classAndGenerationKey`. */
  readonly #kindsByRegion = new Map<string, Map<number, Kind>>();

  /** Call `release` when these bytes are no longer kept. */
  encode(routes: readonly Route[], to: Bytes): void {
    to.length = 0;
    for (const route of routes) {
      const kind = this.#findKind(route) ?? this.#add(route);
      kind.uses++;
      let { number } = kind;
      for (; number >= MORE; number = Math.floor(number / MORE)) appendLength(to, MORE + (number % MORE));
      appendLength(to, number);
      stamp[0] = route.highWater;
      append(to, stampBytes, 0, STAMP_BYTES);
    }
  }

  decode(bytes: Uint8Array): Route[] {
    const routes: Route[] = [];
    for (let at = 0; at < bytes.length;) {
      let number = 0;
      for (let digit = MORE, weight = 1; digit >= MORE; weight *= MORE) {
        digit = bytes[at++] ?? 0;
        // `appendLength` writes a digit below 128 as one byte, and any other as two bytes with the top bit set.
        if (digit >= 0x80) digit = ((digit & 0x7f) << 8) | (bytes[at++] ?? 0);
        number += (digit % MORE) * weight;
      }
      for (let i = 0; i < STAMP_BYTES; i++) stampBytes[i] = bytes[at++] ?? 0;
      const { region, class: cls, generation } = must(this.#kinds[number], "a kind of route");
      routes.push({ region, class: cls, generation, highWater: stamp[0] ?? 0n });
    }
    return routes;
  }

  release(route: Route): void {
    const kind = must(this.#findKind(route), "a kind of route");
    if (--kind.uses > 0) return;
    const regionKinds = this.#kindsByRegion.get(route.region);
    regionKinds?.delete(classAndGenerationKey(route));
    if (regionKinds?.size === 0) this.#kindsByRegion.delete(route.region);
    this.#freeNumbers.push(kind.number);
  }

  #findKind(route: Route): Kind | undefined {
    return this.#kindsByRegion.get(route.region)?.get(classAndGenerationKey(route));
  }

  #add(route: Route): Kind {
    const { region, class: cls, generation } = route;
    const kind = { region, class: cls, generation, number: this.#freeNumbers.pop() ?? this.#kinds.length, uses: 0 };
    this.#kinds[kind.number] = kind;
    const regionKinds = this.#kindsByRegion.get(region) ?? new Map<number, Kind>();
    regionKinds.set(classAndGenerationKey(route), kind);
    this.#kindsByRegion.set(region, regionKinds);
    return kind;
  }
}

/** Packs class and generation into one key. Generations are positive, so the sign can hold the class. */
function classAndGenerationKey({ class: cls, generation }: Route): number {
  return cls === "serving" ? generation : -generation;
}
