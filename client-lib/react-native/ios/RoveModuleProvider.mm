#import <Foundation/Foundation.h>
#import <ReactCommon/RCTTurboModule.h>

#import "RoveModule.h"

using namespace facebook::react;

/// Creates the C++ module. `codegenConfig` in package.json names this class.
@interface RoveModuleProvider : NSObject <RCTModuleProvider>
@end

@implementation RoveModuleProvider

- (std::shared_ptr<TurboModule>)getTurboModule:(const ObjCTurboModule::InitParams &)params
{
    return std::make_shared<RoveModule>(params.jsInvoker);
}

@end
