/**
 * Encodes the routes in a router's map, each of which says that one region runs an app. Millions of routes share a few
 * combinations of region, class and generation, so each combination (a "kind") gets a number. A route is stored as that
 * number and its timestamp, which takes nine bytes, or ten in a fleet with more than 64 regions.
 */
import { type Hlc, must } from "@patina/base";
import { append, appendLength as appendOneOrTwoBytes, type Bytes } from "./names/page.ts";

/** `serving` if the app has a started machine in the region, and otherwise `standby`. */
export type PlacementClass = "serving" | "standby";

/** One row of the index: the region has the app. */
export interface Route {
  readonly region: string;
  readonly class: PlacementClass;
  /** The region's generation when it published the row. */
  readonly generation: number;
  /** The row's timestamp, from a 64-bit hybrid logical clock. */
  readonly highWater: Hlc;
}

/** A combination of region, class and generation. `uses` counts its routes, and at 0, `number` can be reused. */
interface Kind extends Omit<Route, "highWater"> {
  readonly number: number;
  uses: number;
}

const STAMP_BYTES = 8;
/** Two views of one buffer, which convert a timestamp (`highWater`) to bytes and back. */
const stamp = new BigUint64Array(1);
const stampBytes = new Uint8Array(stamp.buffer);
/**
 * A kind's number is written in base 2^14, with the lowest digit first. Each digit takes one or two bytes, which begin
 * with a prefix, followed by the digit's bits (x):
 *
 *   0xxxxxxx             the last digit, if it is below 128
 *   10xxxxxx xxxxxxxx    the last digit otherwise
 *   11xxxxxx xxxxxxxx    another digit follows
 */
const DIGIT_BASE = 2 ** 14;
const TWO_BYTES_PREFIX = 0b10_000000;
const MORE_DIGITS_PREFIX = 0b11_000000;
const BITS_AFTER_PREFIX = 0b00_111111;

export class RouteCodec {
  readonly #kinds: Kind[] = [];
  readonly #freeNumbers: number[] = [];
  /** By region, then by `classAndGenerationKey`. */
  readonly #kindsByRegion = new Map<string, Map<number, Kind>>();

  /** Overwrites `to` with the encoded routes. When those bytes are discarded, call `release` for each route. */
  encode(routes: readonly Route[], to: Bytes): void {
    to.length = 0;
    for (const route of routes) {
      const kind = this.#findKind(route) ?? this.#add(route);
      kind.uses++;
      appendKindNumber(to, kind.number);
      stamp[0] = route.highWater;
      append(to, stampBytes, 0, STAMP_BYTES);
    }
  }

  decode(bytes: Uint8Array): Route[] {
    const routes: Route[] = [];
    for (let at = 0; at < bytes.length;) {
      // Read the kind's number, as `appendKindNumber` wrote it, and then the timestamp.
      let number = 0;
      let hasMoreDigits = true;
      for (let placeValue = 1; hasMoreDigits; placeValue *= DIGIT_BASE) {
        const firstByte = bytes[at++] ?? 0;
        const isOneByte = firstByte < TWO_BYTES_PREFIX;
        const digit = isOneByte ? firstByte : ((firstByte & BITS_AFTER_PREFIX) << 8) | (bytes[at++] ?? 0);
        number += digit * placeValue;
        hasMoreDigits = firstByte >= MORE_DIGITS_PREFIX;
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

function appendKindNumber(to: Bytes, number: number): void {
  // `appendOneOrTwoBytes` gives a two-byte value the prefix 10. Adding this bit to the value turns the prefix into 11.
  const moreDigitsBit = 0b01_000000_00000000;
  let remaining = number;
  while (remaining >= DIGIT_BASE) {
    appendOneOrTwoBytes(to, moreDigitsBit + (remaining % DIGIT_BASE));
    remaining = Math.floor(remaining / DIGIT_BASE);
  }
  appendOneOrTwoBytes(to, remaining);
}

/** Packs class and generation into one key. Generations are positive, so the sign can hold the class. */
function classAndGenerationKey({ class: cls, generation }: Route): number {
  return cls === "serving" ? generation : -generation;
}
