/**
 * Helpers for declaring the zod schemas of the API's requests and responses. Each schema is wrapped in a function, and
 * built only when it is first used. A running agent needs few of them, and building them all would cost it megabytes of
 * memory.
 */
import type { z } from "zod";

export type Schema<T extends z.ZodType = z.ZodType> = () => T;

export function lazy<T extends z.ZodType>(make: () => T): Schema<T> {
  let made: T | undefined;
  return () => (made ??= make());
}

/**
 * A lazy schema that the OpenAPI document lists under `id`, which generated clients use as a class name. Use it only
 * for responses.
 */
export function named<T extends z.ZodType>(id: string, make: () => T): Schema<T> {
  return lazy(() => make().meta({ id }));
}

/** The type of a value as its sender builds it. Optional fields may be set to undefined, because JSON omits them. */
export type Given<T> = T extends object ? { readonly [K in keyof T]: Given<T[K]> } : T;

type Parsed<T> = T extends object ? { readonly [K in keyof T]: Parsed<Exclude<T[K], undefined>> } : T;

/** The type of a schema's value as its receiver gets it, after the round trip through JSON. */
export type Shape<S extends Schema> = Parsed<z.output<ReturnType<S>>>;
