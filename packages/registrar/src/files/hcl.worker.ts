/** Consul reads version 1 of HCL, and all maintained parsers read version 2, which refuses some of its files. This is HashiCorp's own. */
import { answer } from "@patina/system";
// @ts-expect-error The library has no types. `parse` returns JSON, or the text of an error.
import hcl from "js-hcl-parser";

answer((text: string) => (hcl as { parse(text: string): string }).parse(text));
