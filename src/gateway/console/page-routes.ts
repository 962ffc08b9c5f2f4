import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { z } from 'zod';
import type { Exchange } from '../http/exchange.ts';
import { bindHandler, type Route } from '../http/route.ts';

/**
 * The page may load only its own files and call only this gateway. Trusted Types without a policy
 * make every DOM API that parses a string as HTML or script throw.
 */
const contentSecurityPolicy = [
  "default-src 'none'",
  ...['script', 'style', 'img', 'connect'].map(kind => `${kind}-src 'self'`),
  ...['base-uri', 'form-action', 'frame-ancestors', 'trusted-types'].map(name => `${name} 'none'`),
  "require-trusted-types-for 'script'",
].join('; ');

const assetTypes = {
  'console.js': 'text/javascript; charset=utf-8',
  'console.css': 'text/css; charset=utf-8',
  'icon.svg': 'image/svg+xml',
} as const;

type StaticFile = { readonly text: string; readonly gzipped: Buffer; readonly etag: string };

const headers = z.strictObject({ 'If-None-Match': z.string().optional() });

/** Creates the routes that serve the web console. They are public, because they hold no data. */
export function createPageRoutes({ hasFaults }: { readonly hasFaults: boolean }): Route[] {
  const pageRoute = bindHandler(
    'GET /ui',
    { permission: 'public' },
    async (ctx, { securityMode = 'off' }) => {
      setHeaders(ctx, 'text/html; charset=utf-8');
      ctx.body = (await readAsset('index.html'))
        .replace('{{security}}', securityMode)
        .replace('{{faults}}', String(hasFaults));
    },
  );
  // The page's URLs are relative, so that a reverse proxy can serve it below a path.
  const redirectRoute = bindHandler('GET /ui/', { permission: 'public' }, ctx => {
    ctx.status = 308;
    ctx.set('Location', '../ui');
  });
  const assetRoutes = Object.entries(assetTypes).map(([name, type]) => assetRoute(name, type));
  return [pageRoute, redirectRoute, ...assetRoutes];
}

/** Leads a browser from the root address to the console. Returns false for any other request. */
export function redirectToConsole(ctx: Exchange): boolean {
  const isRootPage = ctx.method === 'GET' && ctx.path === '/';
  if (!isRootPage || !ctx.get('Accept').includes('text/html')) return false;
  ctx.status = 302;
  ctx.set('Location', 'ui');
  return true;
}

function assetRoute(name: string, type: string): Route {
  let file: StaticFile | undefined;
  return bindHandler(
    `GET /ui/${name}`,
    { permission: 'public', headers },
    async (ctx, _, request) => {
      file ??= toStaticFile(await readAsset(name));
      setHeaders(ctx, type);
      ctx.set({ ETag: file.etag, Vary: 'Accept-Encoding' });
      if (request.headers['If-None-Match'] === file.etag) {
        ctx.status = 304;
        return;
      }
      const acceptsGzip = /\bgzip\b(?!;\s*q=0(?![.\d]*[1-9]))/.test(ctx.get('Accept-Encoding'));
      if (acceptsGzip) ctx.set('Content-Encoding', 'gzip');
      ctx.body = acceptsGzip ? file.gzipped : file.text;
    },
  );
}

function setHeaders(ctx: Exchange, type: string): void {
  ctx.set({
    'Content-Type': type,
    'Content-Security-Policy': contentSecurityPolicy,
    'Referrer-Policy': 'no-referrer',
    // The browser revalidates, so it never mixes the files of two releases.
    'Cache-Control': 'no-cache',
  });
}

/** Loads the files on first use, because most gateways never serve the console. */
async function readAsset(name: string): Promise<string> {
  const { assets } = await import('./assets.ts');
  const text = assets[name];
  if (text === undefined) throw new Error(`the build lacks the console's ${name}`);
  return text;
}

const toStaticFile = (text: string): StaticFile => ({
  text,
  gzipped: gzipSync(text),
  etag: `W/"${createHash('sha256').update(text).digest('base64url').slice(0, 22)}"`,
});
