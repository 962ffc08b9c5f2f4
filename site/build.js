/* Builds the site into `site/dist`. Run it with `npm run site` in the repository's root. */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { build } from 'vitepress';
import { routes } from '../dist/src/gateway/app.js';
import { buildDocument } from '../dist/src/gateway/openapi/document.js';
import { copyManual } from './manual.js';
import { generateSdkReference } from './sdk-reference.js';

const pages = 'site/pages';

async function generateOpenApiPage(folder) {
  cpSync('site/openapi.html', `${folder}/index.html`);
  for (const name of ['swagger-ui.css', 'swagger-ui-bundle.js']) {
    cpSync(`site/node_modules/swagger-ui-dist/${name}`, `${folder}/${name}`);
  }
  writeFileSync(`${folder}/openapi.json`, JSON.stringify(await buildDocument(routes)));
}

rmSync(pages, { recursive: true, force: true });
copyManual(pages);
cpSync('src/console/icon.svg', `${pages}/public/icon.svg`);
cpSync('site/tables.css', `${pages}/public/tables.css`);
await generateSdkReference(`${pages}/sdk`);
await generateOpenApiPage(`${pages}/public/openapi`);
await build('site');
process.stdout.write('The site is in site/dist. To read it, run: npm start --prefix site\n');
