import { StartupError } from '../../common/errors/startup-error.ts';
import { formatParameters, type QueryParameters } from '../../sdk/client/transport.ts';

/** URL parsers resolve or drop these segments, so a request would reach another route. */
export const isPathSegment = (name: string): boolean => !['', '.', '..'].includes(name);

/** A template tag that encodes each value as one segment of a URL path. */
export const urlPath = (
  parts: TemplateStringsArray,
  ...names: readonly (string | number)[]
): string => String.raw({ raw: parts }, ...names.map(name => encodeSegment(String(name))));

function encodeSegment(name: string): string {
  if (isPathSegment(name)) return encodeURIComponent(name);
  throw new StartupError(`the name "${name}" cannot be part of a URL; use --config, not --url`);
}

/** Appends the parameters that are defined. */
export const withQuery = (path: string, parameters: QueryParameters): string =>
  `${path}?${new URLSearchParams(formatParameters(parameters))}`;
