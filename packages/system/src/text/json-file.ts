/**
 * Parses hand-written JSON files, with more helpful errors than `JSON.parse`. An error gives the line, the column and
 * the reason. It never quotes a value, because the file may contain secret keys.
 */
import { AppError, type ErrorCode, type TextPosition, textPositionOf, quoted } from "@patina/base";
import { printParseErrorCode, visit } from "jsonc-parser";
import { inFile, readTextFile, type TextOptions } from "./text-file.ts";

export interface JsonMistake extends TextPosition {
  readonly reason: string;
}

export const JSON_HINT =
  'Correct the JSON at that position. JSON needs "straight double quotes", and allows no comments and no comma before ] or }.';

/** Throws an error with `options.code` if the file cannot be read or parsed. */
export function readJsonFile(path: string, options: TextOptions): unknown {
  return parseJsonText(readTextFile(path, options), path, options.code);
}

/**
 * Throws an error with the given code for invalid JSON. A duplicate key in an object is an error too, because
 * `JSON.parse` would silently drop its first value.
 */
export function parseJsonText(text: string, file: string, code: ErrorCode): unknown {
  const mistake = jsonMistake(text);
  if (mistake === undefined) return JSON.parse(text);
  const { reason, ...details } = mistake;
  throw inFile(file, new AppError(code, `it is not JSON: ${reason}`, { hint: JSON_HINT, details }));
}

/** The first mistake in the text, if there is one. */
export function jsonMistake(text: string): JsonMistake | undefined {
  let firstMistake: JsonMistake | undefined;
  const noteMistake = (reason: string, offset: number): void => {
    firstMistake ??= { reason, ...textPositionOf(text, offset) };
  };
  // A stack with the keys that each open object has had so far.
  const keysOfOpenObjects: Set<string>[] = [];
  try {
    visit(
      text,
      {
        onObjectBegin: () => void keysOfOpenObjects.push(new Set()),
        onObjectEnd: () => void keysOfOpenObjects.pop(),
        onObjectProperty: (name, offset) => {
          if (keysOfOpenObjects.at(-1)?.has(name) === true) noteMistake(`${quoted(name)} is named twice`, offset);
          keysOfOpenObjects.at(-1)?.add(name);
        },
        onError: (error, offset) => noteMistake(inWords(printParseErrorCode(error)), offset),
      },
      { disallowComments: true },
    );
  } catch (thrown) {
    // The parser is recursive, so a `RangeError` means that it has overflowed the stack.
    if (!(thrown instanceof RangeError)) throw thrown;
    noteMistake("it is nested too deeply", 0);
  }
  return firstMistake;
}

/** Turns the parser's error name into words, such as `CommaExpected` into "comma expected". */
function inWords(errorName: string): string {
  return errorName.replace(/\B[A-Z]/g, " $&").toLowerCase();
}
