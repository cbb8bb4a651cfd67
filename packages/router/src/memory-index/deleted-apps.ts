/**
 * While a router reloads the global index page by page, this finds the apps that are still in its in-memory map (`Fib`)
 * but no longer in the index. If the map has `a`, `b` and `c`, and a page has only `a` and `c`, `b` is missing.
 */
import type { Fib } from "@patina/placement";

export class DeletedAppSearch {
  readonly #fib: Fib;
  readonly #appsPerStep: number;
  #lastComparedApp = "";

  constructor(fib: Fib, appsPerStep: number) {
    this.#fib = fib;
    this.#appsPerStep = appsPerStep;
  }

  /**
   * Compares the map with the next page, which is keyed by app name in sorted order. It yields between steps, so that
   * the router can keep serving.
   */
  *findMissingInSteps(
    page: ReadonlyMap<string, unknown>,
    isLastPage: boolean,
    onMissing: (apps: readonly string[]) => void,
  ): Generator<void, void, undefined> {
    // The last page covers all remaining names.
    const pageEnd = isLastPage ? undefined : [...page.keys()].at(-1);
    for (;;) {
      // The one extra app shows whether another step is needed.
      const nextApps = this.#fib.appsAfter(this.#lastComparedApp, this.#appsPerStep + 1);
      const appsInRange = nextApps.filter((app) => pageEnd === undefined || app <= pageEnd);
      onMissing(appsInRange.filter((app) => !page.has(app)));
      this.#lastComparedApp = appsInRange.at(-1) ?? this.#lastComparedApp;
      if (appsInRange.length <= this.#appsPerStep) return;
      yield;
    }
  }
}
