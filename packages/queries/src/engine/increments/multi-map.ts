/**
 * A map from each key to a set of values, for the large in-memory indexes of live queries. Most keys have a single
 * value, which is stored without a `Set`, and then takes only a fifth of the memory. The values must therefore not be
 * sets themselves.
 */
export class MultiMap<V> {
  readonly #values = new Map<string, V | Set<V>>();

  get isEmpty(): boolean {
    return this.#values.size === 0;
  }

  has(key: string): boolean {
    return this.#values.has(key);
  }

  keys(): Iterable<string> {
    return this.#values.keys();
  }

  get(key: string): V[] {
    const found = this.#values.get(key);
    if (found === undefined) return [];
    return found instanceof Set ? [...found] : [found];
  }

  add(key: string, value: V): void {
    const found = this.#values.get(key);
    if (found === undefined) this.#values.set(key, value);
    else if (found instanceof Set) found.add(value);
    else if (found !== value) this.#values.set(key, new Set([found, value]));
  }

  delete(key: string, value: V): void {
    const found = this.#values.get(key);
    const isLast = found instanceof Set ? found.delete(value) && found.size === 0 : found === value;
    if (isLast) this.#values.delete(key);
  }
}
