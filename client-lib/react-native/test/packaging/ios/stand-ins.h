// The declarations of Apple, of React Native and of Notifications.swift that the package's
// Objective-C++ uses. They are our own, so they only let clang compare that code with the real
// output of codegen and with the C++ module.
#include <ReactCommon/TurboModule.h>

#include <functional>

#define NS_ASSUME_NONNULL_BEGIN _Pragma("clang assume_nonnull begin")
#define NS_ASSUME_NONNULL_END _Pragma("clang assume_nonnull end")
#define nil nullptr
#define YES true
#define NO false
typedef bool BOOL;
typedef struct dispatch_queue *dispatch_queue_t;
dispatch_queue_t dispatch_get_main_queue();

@protocol NSObject
@end
__attribute__((objc_root_class))
@interface NSObject <NSObject>
@end
@interface NSString : NSObject
@end
@interface NSNumber : NSObject
+ (NSNumber *)numberWithBool:(BOOL)value;
@end
@class EventEmitterCallbackWrapper, NSArray, NSError;

typedef void (^RCTResponseSenderBlock)(NSArray *response);
typedef void (^RCTPromiseResolveBlock)(id result);
typedef void (^RCTPromiseRejectBlock)(NSString *code, NSString *message, NSError *error);

namespace facebook::react {
using EventEmitterCallback = std::function<void(const std::string &, id)>;
struct ObjCTurboModule : TurboModule {
    struct InitParams {
        std::shared_ptr<CallInvoker> jsInvoker;
    };
};
} // namespace facebook::react

@protocol RCTBridgeModule <NSObject>
+ (NSString *)moduleName;
@end
@protocol RCTModuleProvider <NSObject>
- (std::shared_ptr<facebook::react::TurboModule>)getTurboModule:
    (const facebook::react::ObjCTurboModule::InitParams &)params;
@end
@protocol RCTTurboModule <RCTModuleProvider>
@end

@interface RoveNotificationCalls : NSObject
@property(class, readonly) BOOL isOpen;
@property(class, readonly) NSString *pushFailure;
+ (void)requestPermission:(void (^)(BOOL))answer;
+ (void)nextTap:(void (^)(NSString *))waiter;
+ (void)clear:(NSString *)conversation;
@end
