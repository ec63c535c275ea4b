/* Checks types as tsc does, and lints. Both use one program, because working out the types takes
 * most of the time. */
import { ESLint } from 'eslint'
import ts from 'typescript'

const cwd = process.cwd()
const source = ts.readJsonConfigFile('tsconfig.json', ts.sys.readFile)
const config = ts.parseJsonSourceFileConfigFileContent(source, ts.sys, cwd)
const host = ts.createCompilerHost(config.options, true)
const program = ts.createProgram(config.fileNames, config.options, host)
const errors = [...ts.getConfigFileParsingDiagnostics(config), ...ts.getPreEmitDiagnostics(program)]
process.stdout.write(ts.formatDiagnostics(errors, host))

const parserOptions = { projectService: false, programs: [program] }
const eslint = new ESLint({ overrideConfig: { files: ['src/**/*.{ts,tsx}'], languageOptions: { parserOptions } } })
const results = await eslint.lintFiles('.')
process.stdout.write(await (await eslint.loadFormatter()).format(results))

if (errors.length > 0 || results.some(({ messages }) => messages.length > 0)) process.exitCode = 1
