/** Consul reads version 1 of HCL, and parsers of version 2 refuse some of its files. This is HashiCorp's own, and it is large and slow. */
import { answer } from "@patina/system";
// @ts-expect-error The library has no types. `parse` returns JSON, or the text of an error.
import hcl from "js-hcl-parser";

answer((text: string) => (hcl as { parse(text: string): string }).parse(text));
