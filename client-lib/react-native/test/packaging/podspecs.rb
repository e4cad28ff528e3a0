# Evaluates the podspecs with React Native's own helpers: `podspecs.rb REACT_NATIVE PACKAGE`.
# CocoaPods is not used; a class that records the attributes stands in for its specification.
react_native, package = ARGV
require File.join(react_native, "scripts/cocoapods/new_architecture.rb")

module Pod
  class Spec
    ATTRIBUTES = %w[
      authors compiler_flags frameworks homepage license name platforms pod_target_xcconfig private_header_files
      source source_files static_framework summary swift_version vendored_frameworks version
    ].freeze

    attr_reader :to_hash, :dependencies

    def initialize
      @to_hash = {}
      @dependencies = []
      yield self
    end

    ATTRIBUTES.each { |name| define_method("#{name}=") { |value| @to_hash[name] = value } }

    def dependency(name, *) = @dependencies << name
  end
end

# These two are from react_native_pods.rb, which needs CocoaPods.
def min_ios_version_supported = Helpers::Constants.min_ios_version_supported
def install_modules_dependencies(spec) = NewArchitectureHelper.install_modules_dependencies(spec, true)

# Returns the files of an attribute, and fails if one of its patterns matches none.
def files(spec, attribute, folder)
  Array(spec.to_hash[attribute]).flat_map do |pattern|
    found = Dir.glob(pattern, base: folder)
    abort "#{spec.to_hash["name"]}: #{pattern} matches no file" if found.empty?
    found
  end
end

def check(path)
  folder = File.dirname(path)
  spec = eval(File.read(path), binding, path)
  values = spec.to_hash
  abort "#{path} has the name #{values["name"]}" if values["name"] != File.basename(path, ".podspec")
  missing = %w[authors homepage license source summary version].reject { |name| values[name] }
  abort "#{path} lacks #{missing.join(", ")}" if missing.any?
  abort "#{path} lacks the package name" if !values["pod_target_xcconfig"]["OTHER_SWIFT_FLAGS"].split.include?("rove")
  abort "#{path} lacks the library" if files(spec, "vendored_frameworks", folder).empty?

  sources = files(spec, "source_files", folder)
  public_headers = sources.grep(/\.h$/) - files(spec, "private_header_files", folder)
  abort "Swift would import #{public_headers.join(", ")}" if public_headers.any?
  names = sources.map { |file| File.basename(file).downcase }
  abort "#{path} has two sources with the same name" if names.uniq != names
  [spec, sources]
end

app, sources = check(File.join(package, "RoveReactNative.podspec"))
abort "the app's pod does not depend on the generated code" if !app.dependencies.include?("ReactCodegen")
forgotten = Dir.glob("{cpp,ios}/**/*.{cpp,mm,swift}", base: package) - sources
abort "the app's pod lacks #{forgotten.join(", ")}" if forgotten.any?

extension, = check(File.join(package, "ios/RoveExtension.podspec"))
abort "the extension's pod depends on #{extension.dependencies.join(", ")}" if extension.dependencies.any?
