/* Lets a module import a style sheet, which esbuild bundles. */
declare module '*.css' {}
