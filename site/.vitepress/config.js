import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { entryPoints } from '../entry-points.js';
import { listSections } from '../manual.js';

const sdkSection = {
  text: 'SDK reference',
  items: entryPoints.map(({ name }) => ({ text: name, link: `/sdk/${name}/` })),
};

const manualSidebar = [...listSections('docs'), sdkSection].map((section, index) => ({
  ...section,
  collapsed: index > 0,
}));

const miniSearch = {
  options: {
    // The default splits `put_all` into two common words. Index a name with its parts instead.
    tokenize: text => text.split(/[^\p{L}\p{N}_]+/u),
    processTerm: term =>
      [...new Set([term, ...term.split('_')])].filter(Boolean).map(part => part.toLowerCase()),
  },
  searchOptions: { processTerm: term => term.toLowerCase() },
};

const createSearch = buttonText => ({
  provider: 'local',
  options: { detailedView: true, miniSearch, translations: { button: { buttonText } } },
});

/** Lets long paths, queries and names wrap between their parts, so that tables fit the page. */
function wrapInlineCode({ renderer: { rules } }) {
  const render = rules.code_inline;
  const boundary = /(?<=[\w}=])(?=[/?.][a-z{]|&amp;)|(?<=\w_|,)/g;
  rules.code_inline = (tokens, index, ...rest) => {
    const html = render(tokens, index, ...rest);
    return /\S{20}/.test(tokens[index].content) ? html.replaceAll(boundary, '<wbr>') : html;
  };
}

// biome-ignore lint/style/noDefaultExport: VitePress requires it.
export default defineConfig({
  title: 'Gossip-Raft',
  description: 'A Raft cluster for a journal of events, keys and jobs, in one npm package',
  head: [
    ['link', { rel: 'icon', href: '/icon.svg' }],
    ['link', { rel: 'stylesheet', href: '/tables.css' }],
  ],
  srcDir: 'pages',
  outDir: 'dist',
  metaChunk: true,
  // The manual names the addresses of a local cluster.
  ignoreDeadLinks: 'localhostLinks',
  // The pages are written for GitHub, so anchors and braces must mean the same here.
  markdown: { anchor: { slugify: slug }, attrs: { disable: true }, config: wrapInlineCode },
  // VitePress builds one search index per locale. Without a label, it shows no language menu.
  locales: {
    'docs/internals': {
      themeConfig: {
        logoLink: '/',
        sidebar: listSections('docs/internals'),
        search: createSearch('Search internals'),
      },
    },
  },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/docs/' },
      { text: 'SDK reference', link: '/sdk/' },
      { text: 'OpenAPI', link: '/openapi/', target: '_self' },
      {
        text: 'More',
        items: [
          { text: 'Changelog', link: '/CHANGELOG' },
          { text: 'Internals', link: '/docs/internals/' },
        ],
      },
    ],
    sidebar: manualSidebar,
    outline: [2, 3],
    search: createSearch('Search'),
  },
});
