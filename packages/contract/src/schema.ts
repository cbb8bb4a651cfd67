/** Schemas are made when they are first used. A running agent needs few of them, and all together would cost it megabytes. */
import type { z } from "zod";

export type Schema<T extends z.ZodType = z.ZodType> = () => T;

export function lazy<T extends z.ZodType>(make: () => T): Schema<T> {
  let made: T | undefined;
  return () => (made ??= make());
}

/** The OpenAPI document lists it under this name, and generated clients use the name for their class. Only for answers. */
export function named<T extends z.ZodType>(id: string, make: () => T): Schema<T> {
  return lazy(() => make().meta({ id }));
}

/** A value before it is written as JSON, which leaves out undefined fields. */
export type Given<T> = T extends object ? { readonly [K in keyof T]: Given<T[K]> } : T;

type Parsed<T> = T extends object ? { readonly [K in keyof T]: Parsed<Exclude<T[K], undefined>> } : T;

/** The type of a value of this schema, as its reader gets it. */
export type Shape<S extends Schema> = Parsed<z.output<ReturnType<S>>>;
