export const dockerHub = 'docker.io';

export type ImageName = {
  /** The name as it was written, without its tag and digest. */
  readonly written: string;
  /** `REGISTRY/PATH`, the same for all spellings: `nginx` is `docker.io/library/nginx`. */
  readonly repository: string;
  /** The tag and digest with their separators, such as `:1.27`. Empty if there is neither. */
  readonly suffix: string;
};

export function parseImageName(image: string): ImageName {
  const written = image.replace(/@.*$/, '').replace(/:[^/:]*$/, '');
  // The first component is a registry only if it looks like a host.
  const hasRegistry = /^(localhost|[^/]*[.:A-Z][^/]*)\//.test(written);
  const qualified = normalizeRegistry(hasRegistry ? written : `${dockerHub}/${written}`);
  const repository = qualified.replace(/^docker\.io\/(?=[^/]*$)/, '$&library/');
  return { written, repository, suffix: image.slice(written.length) };
}

export const normalizeRegistry = (name: string): string =>
  name.replace(/^(index|registry-1)\.docker\.io(?=\/|$)/, dockerHub);
