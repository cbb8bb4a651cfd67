/** Compares the URLs of checkpoint stores. While an operator changes a parameter, the fleet's hosts and its directory name both. */

/** These only change how requests are made. Another profile or region may lead to another bucket of the same name. */
const REQUEST_PARAMETERS = ["create_only", "checksums", "path_style"];

/** Whether the URLs alone show that they name one store. */
export function isSameStore(one: string | undefined, other: string | undefined): boolean {
  return one !== undefined && other !== undefined && placeIn(one) === placeIn(other);
}

function placeIn(text: string): string {
  if (!/^s3:/i.test(text) || !URL.canParse(text)) return text;
  const url = new URL(text);
  for (const name of REQUEST_PARAMETERS) url.searchParams.delete(name);
  url.searchParams.sort();
  return url.href;
}
