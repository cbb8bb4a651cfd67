/**
 * A template for a cached `/placement` response, which lists an app's instances by region. Each region has an `ageMs`,
 * the age of its data. While the app is unchanged, only those ages differ from one response to the next. The JSON text
 * is therefore split at the ages once, and each request just joins the pieces with the current ages.
 */
import { assert } from "@patina/base";
import type { Placement } from "@patina/placement";

export class PlacementJsonTemplate {
  /** The JSON text before, between and after the ages. With two regions, there are three pieces. */
  readonly #pieces: readonly string[];
  /** The text's size in UTF-8, without the ages. */
  readonly bytes: number;

  constructor(placement: Placement) {
    const { app, result, complete, regions } = placement;
    const text = JSON.stringify(placement);
    const pieces: string[] = [];
    // Each age is found by measuring the text before it. The assertion below checks that the keys have this order:
    //
    //   {"app":…,"result":…,"complete":…,"regions":[{"region":"iad","class":"serving","ageMs":12,…},{"region":…
    //                                               ^ regionAt                                ^ ageAt
    let textBeforeRegion = `${unclosedJson({ app, result, complete })},"regions":[`;
    let pieceStart = 0;
    let regionAt = 0;
    for (const placed of regions) {
      regionAt += textBeforeRegion.length;
      const ageAt = regionAt + `${unclosedJson({ region: placed.region, class: placed.class })},"ageMs":`.length;
      const age = String(placed.ageMs);
      assert(text.startsWith(age, ageAt), "the age of a region is found in the text of its placement");
      pieces.push(text.slice(pieceStart, ageAt));
      pieceStart = ageAt + age.length;
      regionAt += JSON.stringify(placed).length;
      textBeforeRegion = ",";
    }
    this.#pieces = [...pieces, text.slice(pieceStart)];
    this.bytes = Buffer.byteLength(this.#pieces.join(""));
  }

  /** Returns the JSON text with `ages` filled in, and its size in UTF-8. Pass one age per region, in their order. */
  renderWithAges(ages: readonly number[]): { json: string; bytes: number } {
    assert(ages.length === this.#pieces.length - 1, "one age a region");
    let json = this.#pieces[0] ?? "";
    let bytes = this.bytes;
    for (let i = 0; i < ages.length; i++) {
      const age = String(ages[i]);
      json += age + (this.#pieces[i + 1] ?? "");
      bytes += age.length;
    }
    return { json, bytes };
  }
}

/** Returns the object's JSON text without its closing brace. */
function unclosedJson(object: object): string {
  return JSON.stringify(object).slice(0, -1);
}
