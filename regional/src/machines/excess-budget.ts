/**
 * Divides a memory budget among apps with unusually large rows, for `RowCache`. Each app has a free allowance, and only
 * its bytes beyond that, its "excess", are charged here.
 *
 * Once the budget is used up, the app with the largest excess is displaced by any app that needs at most half as much.
 * For example, if three apps use 20, 16 and 12 of the 48 MiB, a fourth may still take 10 MiB. That overdraws the
 * budget, and the cache then displaces the app with 20 MiB.
 */

const BUDGET_BYTES = 48 << 20;

export class ExcessBudget {
  readonly #excessByApp = new Map<string, number>();
  #usedBytes = 0;

  /** The excess that the app may have: the unused budget, or half of the largest other app's excess if that is more. */
  availableTo(app: string): number {
    const unusedBytes = BUDGET_BYTES - this.#usedBytes + (this.#excessByApp.get(app) ?? 0);
    // The other apps together use less than `unusedBytes`, so there is no need to search for the largest of them.
    if (unusedBytes > BUDGET_BYTES / 2) return unusedBytes;
    return Math.max(unusedBytes, this.largest(app).excess / 2);
  }

  setExcess(app: string, excess: number): void {
    this.#usedBytes += excess - (this.#excessByApp.get(app) ?? 0);
    if (excess === 0) this.#excessByApp.delete(app);
    else this.#excessByApp.set(app, excess);
  }

  get isOverdrawn(): boolean {
    return this.#usedBytes > BUDGET_BYTES;
  }

  largest(exceptApp?: string): { readonly app: string; readonly excess: number } {
    let largest = { app: "", excess: 0 };
    for (const [app, excess] of this.#excessByApp) {
      if (app !== exceptApp && excess > largest.excess) largest = { app, excess };
    }
    return largest;
  }
}
