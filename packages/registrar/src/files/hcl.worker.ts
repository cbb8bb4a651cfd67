/**
 * The thread that parses HCL service files for the registrar. Consul reads version 1 of HCL, whereas all maintained
 * parsers read version 2, which rejects some of Consul's files. This thread therefore uses HashiCorp's own parser for
 * version 1.
 */
import { serveRequests } from "@patina/system";
// @ts-expect-error The library has no types. `parse` returns JSON, or the text of an error.
import hcl from "js-hcl-parser";

serveRequests((text: string) => (hcl as { parse(text: string): string }).parse(text));
