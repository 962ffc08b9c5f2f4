import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { entryPoints } from '../entry-points.js';
import { listSections } from '../manual.js';

const sdkSection = {
  text: 'SDK reference',
  collapsed: true,
  items: entryPoints.map(({ name }) => ({ text: name, link: `/sdk/${name}/` })),
};

// biome-ignore lint/style/noDefaultExport: VitePress requires it.
export default defineConfig({
  title: 'Gossip-Raft',
  description: 'A Raft cluster for events, keys and jobs, in one npm package',
  head: [['link', { rel: 'icon', href: '/icon.svg' }]],
  srcDir: 'pages',
  outDir: 'dist',
  metaChunk: true,
  // The manual names the addresses of a local cluster.
  ignoreDeadLinks: 'localhostLinks',
  // The pages are written for GitHub, so anchors and braces must mean the same here.
  markdown: { anchor: { slugify: slug }, attrs: { disable: true } },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/docs/' },
      { text: 'SDK reference', link: '/sdk/' },
      { text: 'OpenAPI', link: '/openapi/', target: '_self' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    sidebar: [...listSections(), sdkSection],
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
  },
});
