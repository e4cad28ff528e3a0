#import <RoveSpec/RoveSpec.h>

// The header of the Swift code uses these two, and cannot import modules in Objective-C++.
#import <UIKit/UIKit.h>
#import <UserNotifications/UserNotifications.h>

#if __has_include(<RoveReactNative/RoveReactNative-Swift.h>)
#import <RoveReactNative/RoveReactNative-Swift.h>
#else
#import "RoveReactNative-Swift.h"
#endif

using namespace facebook::react;

/// Implements src/NativeRoveNotifications.ts with Notifications.swift.
@interface RoveNotificationsModule : NSObject <NativeRoveNotificationsSpec>
@end

/// Returns whether the app has opened the adapter, and otherwise rejects the call.
static BOOL isOpen(RCTPromiseRejectBlock reject)
{
    if (RoveNotificationCalls.isOpen) return YES;
    reject(@"notOpen", @"Call RoveApp.openForReactNative() in the AppDelegate, or add the Expo plugin.", nil);
    return NO;
}

@implementation RoveNotificationsModule

+ (NSString *)moduleName
{
    return @"RoveNotifications";
}

/// The adapter belongs to the main actor.
- (dispatch_queue_t)methodQueue
{
    return dispatch_get_main_queue();
}

- (std::shared_ptr<TurboModule>)getTurboModule:(const ObjCTurboModule::InitParams &)params
{
    return std::make_shared<NativeRoveNotificationsSpecJSI>(params);
}

- (void)requestPermission:(RCTPromiseResolveBlock)resolve reject:(RCTPromiseRejectBlock)reject
{
    if (!isOpen(reject)) return;
    [RoveNotificationCalls requestPermission:^(BOOL isAllowed) {
        resolve(@(isAllowed));
    }];
}

/// The adapter gets its token from APNs.
- (void)setFcmToken:(NSString *)token resolve:(RCTPromiseResolveBlock)resolve reject:(RCTPromiseRejectBlock)reject
{
    resolve(nil);
}

- (void)pushFailure:(RCTPromiseResolveBlock)resolve reject:(RCTPromiseRejectBlock)reject
{
    if (isOpen(reject)) resolve(RoveNotificationCalls.pushFailure);
}

- (void)nextTap:(RCTPromiseResolveBlock)resolve reject:(RCTPromiseRejectBlock)reject
{
    if (!isOpen(reject)) return;
    [RoveNotificationCalls nextTap:^(NSString *conversation) {
        resolve(conversation);
    }];
}

- (void)clear:(NSString *_Nullable)conversation
{
    [RoveNotificationCalls clear:conversation];
}

@end
