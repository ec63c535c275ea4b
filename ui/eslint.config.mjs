import { defineConfig } from 'eslint/config'
import tseslint from 'typescript-eslint'

export default defineConfig(
    { ignores: ['dist', 'src/api/types.ts'] },
    {
        files: ['src/**/*.{ts,tsx}'],
        extends: [tseslint.configs.strictTypeChecked],
        languageOptions: { parserOptions: { projectService: true } },
        rules: {
            // Numbers and signals belong in texts.
            '@typescript-eslint/restrict-template-expressions': [
                'error',
                { allowNumber: true },
            ],
            '@typescript-eslint/no-confusing-void-expression': [
                'error',
                { ignoreArrowShorthand: true },
            ],
            // An answer is JSON of the type that openapi.json gives it.
            '@typescript-eslint/no-unnecessary-type-parameters': 'off',
            eqeqeq: ['error', 'always', { null: 'ignore' }],
            'no-restricted-syntax': [
                'error',
                {
                    selector: "CallExpression[callee.name='term'] :matches(TemplateLiteral, CallExpression, BinaryExpression[operator='+'])",
                    message: 'A finished text can hold a user’s name. Use term as the tag of a template.',
                },
            ],
            'no-restricted-properties': [
                'error',
                ...['innerHTML', 'outerHTML', 'insertAdjacentHTML'].map(
                    (property) => ({
                        property,
                        message: 'Texts are never HTML.',
                    }),
                ),
            ],
        },
    },
    {
        files: ['**/*.mjs'],
        extends: [tseslint.configs.recommended],
        languageOptions: {
            // Node's, and those of functions that tests hand to a browser.
            globals: Object.fromEntries(
                [
                    ...['Buffer', 'console', 'fetch', 'process', 'setTimeout', 'URL'],
                    ...['document', 'getComputedStyle', 'location', 'scrollTo', 'window'],
                ].map((name) => [name, 'readonly']),
            ),
        },
        rules: { 'no-undef': 'error' },
    },
)
